// See folder.h.

#include "client/cli/storage/folder.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <fstream>
#include <random>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "client/cli/storage/file_error.h"
#include "client/cli/storage/vacancy.h"

namespace rasputin::client::storage {
namespace {

// Without O_NONBLOCK, a named pipe in the place of a file would hang the program.
int OpenPath(const std::string& path, int flags) {
  return open(path.c_str(), flags | O_CLOEXEC | O_NONBLOCK, 0600);
}

// A link to a folder is no child, so that nobody who prunes children is led elsewhere.
bool IsChild(DIR* listing, const dirent& entry) {
  if (entry.d_type != DT_UNKNOWN) return entry.d_type == DT_DIR;
  struct stat about = {};
  return fstatat(dirfd(listing), entry.d_name, &about, AT_SYMLINK_NOFOLLOW) == 0 &&
         S_ISDIR(about.st_mode);
}

std::string ScopeOfLock(int descriptor) {
  std::string boot;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  struct stat about = {};
  if (boot.empty() || fstat(descriptor, &about) != 0) return "";
  return absl::StrCat(boot, "/", about.st_dev, "/", about.st_ino);
}

// Works like rename(2), but fails with EEXIST if `to` exists. NFS knows only the second way, and
// some file systems in user space neither.
int RenameToNew(const char* from, const char* to) {
  constexpr unsigned kNoReplace = 1;
  if (syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, kNoReplace) == 0) return 0;
  if (errno != EEXIST && link(from, to) == 0) return 0;
  if (errno != EPERM && errno != EOPNOTSUPP && errno != ENOSYS) return -1;
  if (access(to, F_OK) != 0) return rename(from, to);
  errno = EEXIST;
  return -1;
}

}  // namespace

Folder::~Folder() {
  if (locked_descriptor_ >= 0) close(locked_descriptor_);
}

std::string Folder::PathOf(const std::string& name) const {
  return absl::StrCat(path_, path_ == "/" ? "" : "/", name);
}

std::unique_ptr<Storage> Folder::Child(const std::string& name) const {
  return std::make_unique<Folder>(PathOf(name.substr(0, name.find_last_not_of('/') + 1)));
}

absl::Status Folder::Lock() {
  const std::lock_guard<std::mutex> guard(mutex_);
  if (locked_descriptor_ >= 0) return CheckLock();
  if (mkdir(path_.c_str(), 0700) == 0) {
    if (absl::Status synced = SyncFolder(PathOf("..")); !synced.ok()) return synced;
  } else if (errno != EEXIST) {
    return FileError("create", path_);
  }
  const int descriptor = OpenPath(path_, O_RDONLY | O_DIRECTORY);
  if (descriptor < 0) return FileError("open", path_);
  // A file system without locks can still be used.
  if (flock(descriptor, LOCK_EX | LOCK_NB) == 0) {
    lock_scope_ = ScopeOfLock(descriptor);
  } else if (errno == EWOULDBLOCK) {
    close(descriptor);
    return OccupiedError(path_);
  }
  locked_descriptor_ = descriptor;
  return absl::OkStatus();
}

absl::Status Folder::CheckLock() const {
  struct stat locked = {};
  struct stat named = {};
  if (fstat(locked_descriptor_, &locked) != 0 || stat(path_.c_str(), &named) != 0) {
    return FileError("write", path_);
  }
  if (locked.st_dev == named.st_dev && locked.st_ino == named.st_ino) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::Utf8SafeCEscape(path_) +
                                       " was replaced by another folder; run the command again");
}

absl::StatusOr<std::vector<std::string>> Folder::ListAfter(const std::string& prefix,
                                                           const std::string& after) {
  DIR* listing = opendir(path_.c_str());
  if (listing == nullptr) return FileError("read", path_);
  const absl::Cleanup closer = [listing] { closedir(listing); };
  std::vector<std::string> names;
  while (true) {
    errno = 0;
    const dirent* entry = readdir(listing);
    if (entry == nullptr) break;
    std::string name = entry->d_name;
    if (name == "." || name == ".." || name == "lost+found") continue;
    if (IsChild(listing, *entry)) name += '/';
    if (name > after && absl::StartsWith(name, prefix)) names.push_back(std::move(name));
  }
  if (errno != 0) return FileError("read", path_);
  std::sort(names.begin(), names.end());
  return names;
}

absl::StatusOr<std::string> Folder::Read(const std::string& name, uint64_t offset,
                                         uint64_t bytes_max) {
  const std::string path = PathOf(name);
  const int descriptor = OpenPath(path, O_RDONLY);
  if (descriptor < 0) {
    if (errno != ENOENT) return FileError("open", path);
    absl::Status missing = absl::NotFoundError(FileError("open", path).message());
    return access(path_.c_str(), F_OK) == 0 ? missing : FileError("open", path_);
  }
  const absl::Cleanup closer = [descriptor] { close(descriptor); };
  struct stat about = {};
  if (fstat(descriptor, &about) != 0) return FileError("read", path);
  const auto size = static_cast<uint64_t>(about.st_size);
  std::string data(std::min(bytes_max, size - std::min(size, offset)), '\0');
  size_t filled = 0;
  while (filled < data.size()) {
    const ssize_t got =
        pread(descriptor, &data[filled], data.size() - filled, static_cast<off_t>(offset + filled));
    if (got == 0) break;
    if (got < 0 && errno != EINTR) return FileError("read", path);
    if (got > 0) filled += static_cast<size_t>(got);
  }
  data.resize(filled);
  return data;
}

absl::Status Folder::Write(const std::string& name, absl::string_view bytes) {
  const std::string path = PathOf(name);
  const int descriptor = OpenPath(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW);
  if (descriptor < 0) return FileError("open", path);
  errno = api::WriteSyncAndClose(descriptor, bytes);
  if (errno == 0) return absl::OkStatus();
  absl::Status failure = FileError("write", path);
  unlink(path.c_str());
  return failure;
}

absl::Status Folder::Swap(const std::string& name, const std::optional<std::string>& expected,
                          absl::string_view bytes) {
  const std::lock_guard<std::mutex> guard(mutex_);
  const std::string draft = absl::StrCat(name, ".", std::random_device()(), kDraftSuffix);
  const std::string from = PathOf(draft);
  const std::string to = PathOf(name);
  const absl::Cleanup remover = [&from] { unlink(from.c_str()); };
  absl::Status status = CheckLock();
  if (status.ok()) status = Write(draft, bytes);
  // The names of new files must be durable before the file that lists them.
  if (status.ok()) status = SyncFolder(path_);
  if (!status.ok()) return status;
  if (!expected.has_value()) {
    if (RenameToNew(from.c_str(), to.c_str()) == 0) return SyncFolder(path_);
    if (errno != EEXIST) return FileError("write", to);
  }
  const absl::StatusOr<std::string> found = Read(name, 0, kFileBytesMax);
  if (!found.ok() && !absl::IsNotFound(found.status())) return found.status();
  if (!found.ok() || (*found != bytes && *found != expected)) return absl::AlreadyExistsError(to);
  return rename(from.c_str(), to.c_str()) == 0 ? SyncFolder(path_) : FileError("write", to);
}

absl::Status Folder::Remove(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    const std::string path = PathOf(name);
    const int result = absl::EndsWith(name, "/") ? rmdir(path.c_str()) : unlink(path.c_str());
    if (result != 0 && errno != ENOENT) return FileError("remove", path);
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client::storage
