// See config_file.h.

#include "server/os/flags/config_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include <cstdint>

#include "absl/strings/str_cat.h"
#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

constexpr size_t kConfigBytesMax = 1 << 20;
constexpr char32_t kReplacement = 0xfffd;

absl::Status RefuseConfig(const std::string& path, absl::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat("--config file ", Visible(path), " ", why));
}

absl::StatusOr<std::string> ReadConfigText(const std::string& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  std::string bytes;
  char buffer[4096];
  ssize_t n = fd < 0 ? -1 : 1;
  while (n > 0 && bytes.size() <= kConfigBytesMax) {
    n = read(fd, buffer, sizeof(buffer));
    if (n > 0) bytes.append(buffer, static_cast<size_t>(n));
  }
  const int cause = errno;
  if (fd >= 0) close(fd);
  if (n < 0) return RefuseConfig(path, absl::StrCat("cannot be read: ", strerror(cause)));
  if (bytes.size() > kConfigBytesMax)
    return RefuseConfig(path, "has more than 1 MiB: is it the right one?");
  return bytes;
}

void AppendUtf8(char32_t c, std::string* text) {
  if (c < 0x80) {
    text->push_back(static_cast<char>(c));
    return;
  }
  const int more = c < 0x800 ? 1 : c < 0x10000 ? 2 : 3;
  constexpr uint8_t kLead[] = {0, 0xc0, 0xe0, 0xf0};
  text->push_back(static_cast<char>(kLead[more] | c >> (6 * more)));
  for (int i = more - 1; i >= 0; --i) {
    text->push_back(static_cast<char>(0x80 | ((c >> (6 * i)) & 0x3f)));
  }
}

std::string FromUtf16(absl::string_view bytes, bool big_endian) {
  std::string text;
  char32_t high = 0;
  for (size_t i = 0; i + 1 < bytes.size(); i += 2) {
    const auto first = static_cast<uint8_t>(bytes[i]);
    const auto second = static_cast<uint8_t>(bytes[i + 1]);
    char32_t c = big_endian ? first << 8 | second : second << 8 | first;
    const bool is_low = c >= 0xdc00 && c < 0xe000;
    if (high != 0 && is_low) c = 0x10000 + ((high - 0xd800) << 10) + (c - 0xdc00);
    const bool alone = (high != 0 && !is_low) || (high == 0 && is_low);
    high = c >= 0xd800 && c < 0xdc00 ? c : 0;
    if (alone) AppendUtf8(kReplacement, &text);
    if (high == 0 && !(alone && is_low)) AppendUtf8(c, &text);
  }
  return text;
}

// A setting begins with a letter, a comment or a blank of ASCII: a zero beside it is UTF-16.
std::string Decode(absl::string_view bytes) {
  if (bytes.size() >= 2 && bytes.size() % 2 == 0) {
    const bool little = bytes[0] != 0 && bytes[1] == 0;
    const bool big = bytes[0] == 0 && bytes[1] != 0;
    if (little || bytes.substr(0, 2) == "\xff\xfe") return FromUtf16(bytes, false);
    if (big || bytes.substr(0, 2) == "\xfe\xff") return FromUtf16(bytes, true);
  }
  return std::string(bytes);
}

}  // namespace

std::vector<std::string> LinesOf(absl::string_view bytes) {
  const std::string text = Decode(bytes);
  std::vector<std::string> lines(1);
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\r' && i + 1 < text.size() && text[i + 1] == '\n') continue;
    if (text[i] == '\r' || text[i] == '\n') {
      lines.emplace_back();
    } else {
      lines.back().push_back(text[i]);
    }
  }
  return lines;
}

absl::StatusOr<std::vector<Setting>> ReadSettings(const std::string& path) {
  const absl::StatusOr<std::string> bytes = ReadConfigText(path);
  if (!bytes.ok()) return bytes.status();
  std::vector<Setting> settings;
  int number = 0;
  for (const std::string& line : LinesOf(*bytes)) {
    ++number;
    // A byte order mark is a blank, too.
    const absl::string_view text = TrimBlanks(line);
    if (text.empty() || text[0] == '#' || text[0] == ';') continue;
    if (text.find('\0') != absl::string_view::npos) {
      return RefuseConfig(path,
                          absl::StrCat("is damaged, or no text: line ", number, " has zero bytes"));
    }
    const size_t separator = text.find_first_of("=:");
    if (separator == absl::string_view::npos) {
      return absl::InvalidArgumentError(
          absl::StrCat(Visible(path), ":", number, ": expected a line 'name = value'"));
    }
    settings.push_back({std::string(TrimBlanks(text.substr(0, separator))),
                        std::string(TrimBlanks(text.substr(separator + 1))), number});
  }
  return settings;
}

}  // namespace rasputin::server
