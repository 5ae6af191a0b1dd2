// See owner_marks.h.

#include "server/node/storage/owner_marks.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "api/checksum/crc32c.h"

namespace rasputin::server {
namespace {

std::vector<std::string> OwnedFolders(const StorageDir& directory) {
  return {directory.state_path(), directory.state_path() + "/bulk", directory.log_path()};
}

std::string OwnerOf(const storage::v1::StoreManifest& manifest) {
  return absl::StrCat("store ", manifest.store_id(), " of cluster ", manifest.cluster_id());
}

// Returns an empty string if the mark is missing or damaged.
absl::StatusOr<std::string> ReadOwner(const std::string& folder) {
  std::ifstream file(folder + "/OWNER");
  if (!file.is_open() && (errno == ENOENT || errno == ENOTDIR)) return "";
  std::string owner;
  uint32_t checksum = 0;
  std::getline(file, owner) >> checksum;
  if (file.is_open() && !file.bad()) return checksum == api::Crc32c(owner) ? owner : "";
  return absl::FailedPreconditionError(
      absl::StrCat(folder, "/OWNER cannot be read (", strerror(errno),
                   "): check the disk, and that the folder belongs to this user"));
}

}  // namespace

absl::Status CheckOwner(const StorageDir& directory, const storage::v1::StoreManifest& manifest) {
  for (const std::string& folder : OwnedFolders(directory)) {
    const absl::StatusOr<std::string> owner = ReadOwner(folder);
    if (!owner.ok()) return owner.status();
    if (owner->empty() || *owner == OwnerOf(manifest)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(folder, " belongs to ", *owner, ", but log/ to ", OwnerOf(manifest),
                     ": mount this node's own volumes; nothing was changed"));
  }
  return absl::OkStatus();
}

absl::Status CheckMarksAreThere(const StorageDir& directory) {
  const auto is_marked = [](const std::string& folder) {
    return access((folder + "/OWNER").c_str(), F_OK) == 0;
  };
  if (!is_marked(directory.log_path())) return absl::OkStatus();
  for (const std::string& folder : OwnedFolders(directory)) {
    if (is_marked(folder)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat(folder,
                     " lacks the file OWNER that this store has written: mount or restore the "
                     "folder; to go on with it as it is, delete ",
                     directory.log_path(), "/OWNER"));
  }
  return absl::OkStatus();
}

absl::Status MarkOwner(const StorageDir& directory, const storage::v1::StoreManifest& manifest) {
  const std::string owner = OwnerOf(manifest);
  for (const std::string& folder : OwnedFolders(directory)) {
    if (ReadOwner(folder).value_or("") == owner) continue;
    mkdir(folder.c_str(), 0700);  // If it fails, so does the write.
    const int error = api::ReplaceFileDurably(folder + "/OWNER",
                                              absl::StrCat(owner, "\n", api::Crc32c(owner), "\n"));
    if (error != 0) return absl::InternalError(absl::StrCat(folder, "/OWNER: ", strerror(error)));
  }
  return absl::OkStatus();
}

}  // namespace rasputin::server
