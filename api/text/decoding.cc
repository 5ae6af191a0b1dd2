// See decoding.h.

#include "api/text/decoding.h"

#include <errno.h>
#include <iconv.h>

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

// The locked toolchain has GNU libiconv, whose header hides that of the C library. Only the C
// library knows all the names that the user's `iconv --list` shows.
#ifdef _LIBICONV_VERSION
#undef iconv_open
#undef iconv
#undef iconv_close
extern "C" {
iconv_t iconv_open(const char* to, const char* from);
size_t iconv(iconv_t converter, char** in, size_t* in_left, char** out, size_t* out_left);
int iconv_close(iconv_t converter);
}
#endif

namespace rasputin::api {
namespace {

// The manual says that a byte order mark names the encoding, and iconv has no way to ask for that.
// The longer marks come first, because that of UTF-16LE begins that of UTF-32LE.
constexpr std::pair<absl::string_view, const char*> kByteOrderMarks[] = {
    {absl::string_view("\xFF\xFE\0\0", 4), "UTF-32LE"},
    {absl::string_view("\0\0\xFE\xFF", 4), "UTF-32BE"},
    {"\xEF\xBB\xBF", "UTF-8"},
    {"\xFF\xFE", "UTF-16LE"},
    {"\xFE\xFF", "UTF-16BE"},
};

}  // namespace

absl::StatusOr<std::string> DecodeText(absl::string_view bytes) {
  std::string rest(bytes);
  absl::StatusOr<TextDecoder> decoder = TextDecoder::Open(&rest, "");
  if (!decoder.ok()) {
    return absl::InvalidArgumentError(
        "is in UTF-16 or UTF-32, which this machine's C library cannot read; save it as UTF-8");
  }
  std::string text;
  decoder->Decode(&rest, /*last=*/true, &text);
  if (decoder->converts() && absl::StrContains(text, TextDecoder::kNoText)) {
    return absl::InvalidArgumentError(
        "does not fit the encoding that its byte order mark names; save all of it as UTF-8");
  }
  if (absl::StrContains(text, '\0')) {
    return absl::InvalidArgumentError(
        "has zero bytes, so it is no text, or UTF-16 without a byte order mark; save it as UTF-8");
  }
  // Files that were joined have a mark each.
  return absl::StrReplaceAll(text, {{"\xEF\xBB\xBF", ""}, {"\r\n", "\n"}, {"\r", "\n"}});
}

bool TextDecoder::MayBeginMark(absl::string_view bytes) {
  return std::any_of(std::begin(kByteOrderMarks), std::end(kByteOrderMarks), [&](const auto& mark) {
    return bytes.size() < mark.first.size() && absl::StartsWith(mark.first, bytes);
  });
}

absl::StatusOr<TextDecoder> TextDecoder::Open(std::string* bytes, std::string encoding) {
  for (const auto& [mark, name] : kByteOrderMarks) {
    if (!absl::StartsWith(*bytes, mark)) continue;
    bytes->erase(0, mark.size());
    encoding = name;
    break;
  }
  TextDecoder decoder;
  for (const char* same : {"", "UTF-8", "UTF8"}) {
    if (absl::EqualsIgnoreCase(encoding, same)) return decoder;
  }
  iconv_t converter = iconv_open("UTF-8", encoding.c_str());
  if (converter == reinterpret_cast<iconv_t>(-1)) {  // NOLINT: this is how iconv_open fails.
    return absl::InvalidArgumentError(
        absl::StrCat("the C library of this machine knows no encoding '", encoding,
                     "'; `iconv --list` shows all, for example windows-1252 or UTF-16LE"));
  }
  decoder.converter_.reset(converter, iconv_close);
  // Four zero bytes are four characters, two or one.
  std::string zeros(4, '\0');
  std::string characters;
  decoder.Decode(&zeros, /*last=*/true, &characters);
  decoder.unit_bytes_ = 4 / std::clamp<size_t>(characters.size(), 1, 4);
  return decoder;
}

void TextDecoder::Decode(std::string* bytes, bool last, std::string* text) {
  if (!converts()) {
    text->append(*bytes);
    bytes->clear();
    return;
  }
  char* from = bytes->data();
  size_t left = bytes->size();
  // Returns the error. Null asks for a letter that is held back, because an accent may follow it.
  const auto convert = [&](char** source) {
    std::array<char, 4096> out;
    char* to = out.data();
    size_t room = out.size();
    const size_t result = iconv(converter_.get(), source, &left, &to, &room);
    const int error = result == static_cast<size_t>(-1) ? errno : 0;
    text->append(out.data(), out.size() - room);
    return error;
  };
  while (left > 0) {
    const int error = convert(&from);
    if (error == 0 || error == E2BIG) continue;
    if (error == EINVAL && !last) break;
    *text += kNoText;
    const size_t skipped = std::min(left, unit_bytes_);
    from += skipped;
    left -= skipped;
  }
  bytes->erase(0, bytes->size() - left);
  if (last) convert(nullptr);
}

}  // namespace rasputin::api
