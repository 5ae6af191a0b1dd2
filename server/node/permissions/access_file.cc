// See access_file.h.

#include "server/node/permissions/access_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/base/files/durable_file.h"
#include "api/checksum/crc32c.h"

namespace rasputin::server {
namespace {

constexpr char kCurrent[] = "/ACCESS";
constexpr char kDraft[] = "/ACCESS.new";
constexpr char kOutdated[] = "/ACCESS.outdated";
constexpr size_t kChecksumBytes = 4;

std::string ChecksumOf(absl::string_view bytes) {
  const uint32_t crc = api::Crc32c(bytes);
  std::string encoded;
  for (size_t i = 0; i < kChecksumBytes; ++i) encoded += static_cast<char>(crc >> (8 * i));
  return encoded;
}

absl::Status AccessFileStatus(const std::string& path, int error) {
  if (error == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(path, ": ", std::strerror(error)));
}

absl::Status SyncAccessFolder(const std::string& folder) {
  return AccessFileStatus(folder, api::SyncFolder(folder));
}

absl::Status Rename(const std::string& folder, const char* from, const char* to) {
  const std::string source = folder + from;
  const std::string target = folder + to;
  return std::rename(source.c_str(), target.c_str()) == 0 ? SyncAccessFolder(folder)
                                                          : AccessFileStatus(target, errno);
}

bool FileExists(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

}  // namespace

absl::StatusOr<SavedRights> ReadAccessFile(const std::string& folder) {
  SavedRights saved;
  saved.outdated = !FileExists(folder + kCurrent);
  const std::string path = folder + (saved.outdated ? kOutdated : kCurrent);
  if (!FileExists(path)) return absl::NotFoundError("no rights were saved");
  std::stringstream stream;
  stream << std::ifstream(path, std::ios::binary).rdbuf();
  const std::string content = stream.str();
  const absl::string_view body = absl::ClippedSubstr(content, kChecksumBytes);
  if (body.empty() || content.substr(0, kChecksumBytes) != ChecksumOf(body) ||
      !saved.file.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return absl::DataLossError(absl::StrCat(path, " is damaged or cannot be read"));
  }
  return saved;
}

absl::Status WriteAccessFile(const std::string& folder, const storage::v1::AccessFile& file) {
  const std::string draft = folder + kDraft;
  const std::string body = file.SerializeAsString();
  unlink(draft.c_str());  // A draft that was left behind would keep its mode.
  absl::Status status = AccessFileStatus(
      draft, api::WriteAndSyncFile(draft, O_CREAT | O_EXCL, ChecksumOf(body) + body));
  if (status.ok()) status = Rename(folder, kDraft, kCurrent);
  unlink((status.ok() ? folder + kOutdated : draft).c_str());
  return status;
}

absl::Status MarkAccessFileOutdated(const std::string& folder) {
  return FileExists(folder + kCurrent) ? Rename(folder, kCurrent, kOutdated) : absl::OkStatus();
}

}  // namespace rasputin::server
