// Implements storage_dir.h with POSIX calls.

#include "server/node/storage/storage_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <optional>
#include <sstream>
#include <system_error>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "server/node/storage/quarantine.h"
#include "server/os/disk/posix_directory.h"

namespace rasputin::server {
namespace {

constexpr char kMarker[] = "/INITIALIZED";
constexpr char kStores[] = "/STORES";
constexpr mode_t kFolderMode = 0700;

absl::Status Unusable(const std::string& path, const std::string& why) {
  return absl::FailedPreconditionError(
      absl::StrCat("--storage-dir ", path, " cannot be used: ", why));
}

// The advice names the user by number, because the host of a container knows no name for it.
absl::Status Unwritable(const std::string& path, int cause) {
  if (cause != EACCES) return Unusable(path, strerror(cause));
  return Unusable(path, absl::StrCat(strerror(cause), "; give the folder or its volume to user ",
                                     geteuid(), " with chown -R"));
}

absl::Status SyncDirectory(const std::string& path) {
  const int error = api::SyncFolder(path);
  return error == 0 ? absl::OkStatus() : Unusable(path, strerror(error));
}

// Returns whether the folder exists and has an entry whose name begins with `prefix`.
bool HoldsName(const std::string& folder, absl::string_view prefix) {
  std::error_code error;
  std::filesystem::directory_iterator it(folder, error);
  for (; !error && it != std::filesystem::directory_iterator(); it.increment(error)) {
    if (absl::StartsWith(it->path().filename().string(), prefix)) return true;
  }
  return false;
}

bool IsMissing(const std::string& path) {
  return access(path.c_str(), F_OK) != 0 && errno == ENOENT;
}

}  // namespace

absl::StatusOr<std::unique_ptr<StorageDir>> StorageDir::Open(const std::string& path) {
  std::error_code error;
  const bool made = std::filesystem::create_directories(path, error);
  if (error) return Unwritable(path, error.value());
  const std::string lock = path + "/LOCK";
  const int fd = open(lock.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) return Unwritable(path, errno);
  if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
    close(fd);
    return absl::UnavailableError(
        absl::StrCat("--storage-dir ", path, " is in use by another rasputind; stop it first"));
  }
  std::unique_ptr<StorageDir> directory(new StorageDir(path, fd));
  // A copy of the directory shares the folders to which its links lead.
  for (const char* name : {"/log", "/state", "/state/bulk"}) {
    if (!std::filesystem::is_symlink(path + name, error)) continue;
    const int folder = open((path + name).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0) continue;
    directory->lock_fds_.push_back(folder);
    if (flock(folder, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) continue;
    return absl::UnavailableError(absl::StrCat(
        path, name, " is a link to a folder that another rasputind uses; stop that one first"));
  }
  // A process that was killed may have left directory entries that are not durable yet.
  absl::Status synced = SyncDirectory(path);
  if (synced.ok() && made) synced = SyncDirectory(path + "/..");
  if (!synced.ok()) return synced;
  return directory;
}

StorageDir::~StorageDir() {
  for (const int fd : lock_fds_) close(fd);
}

absl::Status StorageDir::CheckManifestIsThere() const {
  const std::string manifest = log_path() + "/MANIFEST";
  if (!IsMissing(manifest)) return absl::OkStatus();
  std::string found;
  if (HoldsName(log_path(), "segment-")) {
    found = "segments of the log are";
  } else if (HoldsStoreFiles(state_path())) {
    found = "state/ is";
  } else if (IsInitializationComplete()) {
    found = "INITIALIZED is";
  } else {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      absl::StrCat(manifest, " is missing but ", found, " there: restore the file, or empty the ",
                   "directory ", path_, " to start as a new store"));
}

absl::Status StorageDir::CheckStateIsThere() const {
  if (HoldsStoreFiles(state_path()) || !HoldsName(log_path(), "segment-")) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      state_path(), " is missing or empty but segments of the log are there: mount or ",
      "restore it; if it is lost, make the file ", path_, "/DAMAGED to have the store replaced"));
}

absl::Status StorageDir::CheckNothingHasVanished(const PosixDirectory& log) const {
  std::optional<std::string> vanished = log.FindVanishedTail();
  for (const std::string& file : {log_path() + "/MANIFEST", state_path() + "/CURRENT"}) {
    if (IsMissing(file)) vanished = file;
  }
  if (!vanished.has_value()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      *vanished, " has vanished while the node ran, so further writes would be lost: put the ",
      "files back if they were only moved, and otherwise replace the node as a dead one"));
}

absl::Status StorageDir::PrepareState() const {
  const std::string path = state_path();
  const bool made = mkdir(path.c_str(), kFolderMode) == 0;
  // The mode is also corrected on a folder that an earlier version created.
  if ((!made && errno != EEXIST) || chmod(path.c_str(), kFolderMode) != 0) {
    return Unusable(path, strerror(errno));
  }
  return made ? SyncDirectory(path_) : absl::OkStatus();
}

bool StorageDir::IsInitializationComplete() const {
  return access((path_ + kMarker).c_str(), F_OK) == 0;
}

absl::Status StorageDir::MarkInitializationComplete() {
  const int error = api::WriteAndSyncFile(path_ + kMarker, O_CREAT, "");
  return error == 0 ? SyncDirectory(path_) : Unusable(path_, strerror(error));
}

std::string StorageDir::ReadStores() const {
  std::stringstream content;
  content << std::ifstream(path_ + kStores, std::ios::binary).rdbuf();
  return content.str();
}

absl::Status StorageDir::WriteStores(const std::string& book) {
  const int error = api::ReplaceFileDurably(path_ + kStores, book);
  return error == 0 ? absl::OkStatus() : Unusable(path_, strerror(error));
}

}  // namespace rasputin::server
