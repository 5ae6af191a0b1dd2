// See config_file.h.

#include "server/os/flags/config_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "api/text/decoding.h"
#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

constexpr size_t kConfigBytesMax = 1 << 20;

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
  const absl::StatusOr<std::string> text = api::DecodeText(bytes);
  if (!text.ok()) return RefuseConfig(path, text.status().message());
  // Behind UTF-16, lines that a shell has appended would pass for the rest of a comment.
  if (absl::EndsWith(bytes, "\n") && !absl::EndsWith(*text, "\n"))
    return RefuseConfig(path, "has parts in different encodings; save all of it as UTF-8");
  return text;
}

}  // namespace

absl::StatusOr<std::vector<Setting>> ReadSettings(const std::string& path) {
  const absl::StatusOr<std::string> whole = ReadConfigText(path);
  if (!whole.ok()) return whole.status();
  std::vector<Setting> settings;
  int number = 0;
  for (const absl::string_view line : absl::StrSplit(*whole, '\n')) {
    ++number;
    const absl::string_view text = TrimBlanks(line);
    if (text.empty() || text[0] == '#' || text[0] == ';') continue;
    const size_t separator = text.find_first_of("=:");
    if (separator == absl::string_view::npos) {
      return absl::InvalidArgumentError(absl::StrCat(
          Visible(path), ":", number, ": expected a line 'name = value'", ", not '",
          Visible(text.substr(0, 60)), "'", text[0] == '[' ? "; the file has no sections" : ""));
    }
    settings.push_back({std::string(TrimBlanks(text.substr(0, separator))),
                        std::string(TrimBlanks(text.substr(separator + 1))), number});
  }
  return settings;
}

}  // namespace rasputin::server
