// See text_input.h.

#include "client/cli/context/text_input.h"

#include <errno.h>
#include <iconv.h>

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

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

namespace rasputin::client {
namespace {

constexpr size_t kChunkBytes = 64 << 10;

struct Mark {
  absl::string_view bytes;
  const char* encoding;
};

// The longer ones first: that of UTF-16 begins one of UTF-32.
constexpr std::array<Mark, 5> kMarks = {{
    {absl::string_view("\xFF\xFE\0\0", 4), "UTF-32LE"},
    {absl::string_view("\0\0\xFE\xFF", 4), "UTF-32BE"},
    {absl::string_view("\xEF\xBB\xBF", 3), "UTF-8"},
    {absl::string_view("\xFF\xFE", 2), "UTF-16LE"},
    {absl::string_view("\xFE\xFF", 2), "UTF-16BE"},
}};

bool IsUtf8Name(const std::string& encoding) {
  const std::string name = absl::AsciiStrToUpper(encoding);
  return name.empty() || name == "UTF-8" || name == "UTF8";
}

// Bytes of the smallest character: what is skipped where one means nothing.
size_t UnitOf(const std::string& encoding) {
  const std::string name = absl::AsciiStrToUpper(encoding);
  if (absl::StrContains(name, "UTF-16") || absl::StrContains(name, "UTF16") ||
      absl::StrContains(name, "UCS-2")) {
    return 2;
  }
  return absl::StrContains(name, "32") || absl::StrContains(name, "UCS-4") ? 4 : 1;
}

// Waits for one byte, and takes what has arrived with it. So no line of a pipe is held back.
void ReadArrived(std::istream* in, std::string* bytes) {
  if (!in->good() || in->peek() == std::istream::traits_type::eof()) return;
  std::array<char, kChunkBytes> chunk;
  const std::streamsize count = in->readsome(chunk.data(), chunk.size());
  bytes->append(chunk.data(), static_cast<size_t>(count));
  // A stream without a buffer does not say what has arrived.
  if (count == 0) *bytes += static_cast<char>(in->get());
}

// Whether the first bytes of a text do not tell its encoding yet. A whole line always does.
bool IsUndecided(const std::string& bytes) {
  if (bytes.size() == 1) return bytes != "\n" && bytes != "\r";
  return std::any_of(kMarks.begin(), kMarks.end(), [&](const Mark& mark) {
    return bytes.size() < mark.bytes.size() && absl::StartsWith(mark.bytes, bytes);
  });
}

}  // namespace

absl::StatusOr<std::unique_ptr<TextInput>> TextInput::Open(std::istream* in,
                                                           const std::string& encoding) {
  std::string read;
  while (in->good() && IsUndecided(read)) ReadArrived(in, &read);
  std::string name = encoding;
  for (const Mark& mark : kMarks) {
    if (!absl::StartsWith(read, mark.bytes)) continue;
    read.erase(0, mark.bytes.size());
    name = mark.encoding;
    break;
  }
  if (IsUtf8Name(name)) {
    // No text has such a byte in its first two characters.
    if (read.size() >= 2 && (read[0] == '\0') != (read[1] == '\0')) {
      return absl::InvalidArgumentError(
          absl::StrCat("the text looks like UTF-16 without a byte order mark: say --encoding ",
                       read[0] == '\0' ? "UTF-16BE" : "UTF-16LE"));
    }
    return std::unique_ptr<TextInput>(new TextInput(in, std::move(read), nullptr, 1));
  }
  const iconv_t converter = iconv_open("UTF-8", name.c_str());
  // NOLINTNEXTLINE: this is how iconv_open fails.
  if (converter == reinterpret_cast<iconv_t>(-1)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the C library of this machine knows no encoding '", name,
                     "'; `iconv --list` shows all, for example windows-1252 or UTF-16LE"));
  }
  return std::unique_ptr<TextInput>(new TextInput(in, std::move(read), converter, UnitOf(name)));
}

TextInput::TextInput(std::istream* in, std::string read, void* converter, size_t unit)
    : in_(in), read_(std::move(read)), converter_(converter), unit_(unit) {}

TextInput::~TextInput() {
  if (converter_ != nullptr) iconv_close(converter_);
}

absl::string_view TextInput::Ahead(size_t bytes_min) {
  while (text_.size() - at_ < bytes_min && Fill()) continue;
  return absl::string_view(text_).substr(at_);
}

bool TextInput::Fill() {
  text_.erase(0, std::exchange(at_, 0));
  const size_t before = text_.size();
  while (true) {
    const bool last = !in_->good();
    if (converter_ == nullptr) {
      text_ += read_;
      read_.clear();
    } else {
      Convert(last);
    }
    if (last || text_.size() > before) return text_.size() > before;
    ReadArrived(in_, &read_);
  }
}

void TextInput::Convert(bool last) {
  std::array<char, 4 * kChunkBytes> out;
  char* from = &read_[0];
  size_t left = read_.size();
  while (left > 0) {
    char* to = out.data();
    size_t room = out.size();
    const size_t converted = iconv(converter_, &from, &left, &to, &room);
    const int error = converted == static_cast<size_t>(-1) ? errno : 0;
    text_.append(out.data(), out.size() - room);
    if (error == 0 || error == E2BIG) continue;
    // The rest of the character comes with the next chunk, if there is one.
    if (error == EINVAL && !last) break;
    text_ += kNoText;
    const size_t skipped = std::min(left, unit_);
    from += skipped;
    left -= skipped;
  }
  read_.erase(0, read_.size() - left);
  if (!last) return;
  // Some converters hold a letter back, because an accent may follow it.
  char* to = out.data();
  size_t room = out.size();
  iconv(converter_, nullptr, nullptr, &to, &room);
  text_.append(out.data(), out.size() - room);
}

}  // namespace rasputin::client
