// See target_file.h. All work is relative to an open folder, so a link that appears meanwhile leads
// nowhere. A marker is a symbolic link whose text is the version, because that is written at once.

#include "client/cli/commands/collections/target_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <random>
#include <system_error>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "api/base/files/durable_file.h"
#include "api/checksum/crc32c.h"
#include "api/identity/file_permissions.h"
#include "client/cli/commands/collections/object_paths.h"
#include "client/cli/context/named_descriptor.h"
#include "client/cli/output/output.h"
#include "client/cli/output/terminal_text.h"

namespace rasputin::client {
namespace {

constexpr int kFolderFlags = O_PATH | O_DIRECTORY | O_CLOEXEC;
constexpr int kDraftFlags = O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC;

timespec FileTimeOf(uint64_t version) {
  const auto ms = static_cast<int64_t>(version >> 16);
  return {ms / 1000, ms % 1000 * 1'000'000};
}

absl::Status InTheWay(const std::string& path, const struct stat& there) {
  const char* kind = "a device, pipe or socket";
  if (S_ISLNK(there.st_mode)) kind = "a symbolic link, which is not followed";
  if (S_ISDIR(there.st_mode)) kind = "a folder";
  if (S_ISREG(there.st_mode)) kind = "a file";
  return absl::InvalidArgumentError(absl::StrCat("'", Show(path, /*hex=*/false), "' is ", kind,
                                                 "; move it away, or choose another target"));
}

}  // namespace

TargetFile::~TargetFile() {
  if (draft_.empty() || keeps_) return;
  if (marked_) unlinkat(folder_.fd(), MarkerName().c_str(), 0);
  unlinkat(folder_.fd(), draft_.c_str(), 0);
}

absl::Status TargetFile::Find(const std::string& path) {
  path_ = path;
  if (struct stat there = {}; stat(path.c_str(), &there) == 0) old_ = there;
  // A pipe is opened anew, because its descriptor may not wait.
  const bool is_pipe = old_.has_value() && S_ISFIFO(old_->st_mode);
  if (const std::optional<int> descriptor = NamedDescriptor(path); descriptor && !is_pipe) {
    file_ = LocalFile(fcntl(*descriptor, F_DUPFD_CLOEXEC, 0));
    return Check(file_.is_open());
  }
  if (old_.has_value() && !S_ISREG(old_->st_mode)) return absl::OkStatus();
  std::error_code error;
  std::filesystem::path behind_links = std::filesystem::canonical(path, error);
  if (error) behind_links = path;
  if (error == std::errc::filename_too_long || path.empty())
    return LocalFileError("write", path, path.empty() ? ENOENT : ENAMETOOLONG);
  name_ = behind_links.filename();
  folder_ = LocalFile(open(behind_links.replace_filename(".").c_str(), kFolderFlags));
  return Check(folder_.is_open());
}

absl::Status TargetFile::FindWithin(const std::string& root, const std::string& path) {
  if (absl::Status status = CheckStaysWithin(path); !status.ok()) return status;
  const std::string top = AsFolder(root);
  path_ = top + path;
  std::error_code error;
  made_folder_ = std::filesystem::create_directories(root, error);
  folder_ = LocalFile(open(root.c_str(), kFolderFlags));
  if (!folder_.is_open())
    return LocalFileError("make the folder", root, error ? error.value() : errno);
  size_t begin = 0;
  for (size_t end = path.find('/'); end != std::string::npos; end = path.find('/', begin)) {
    absl::Status status = Enter(path.substr(begin, end - begin), top + path.substr(0, end));
    if (!status.ok()) return status;
    begin = end + 1;
  }
  name_ = path.substr(begin);
  if (name_.empty()) return absl::OkStatus();
  struct stat there = {};
  if (fstatat(folder_.fd(), name_.c_str(), &there, AT_SYMLINK_NOFOLLOW) != 0)
    return Check(errno == ENOENT);
  if (!S_ISREG(there.st_mode)) return InTheWay(path_, there);
  old_ = there;
  return absl::OkStatus();
}

absl::Status TargetFile::Enter(const std::string& part, const std::string& shown) {
  made_folder_ = mkdirat(folder_.fd(), part.c_str(), 0777) == 0;
  if (!made_folder_ && errno != EEXIST) return Check(false);
  LocalFile inner(openat(folder_.fd(), part.c_str(), kFolderFlags | O_NOFOLLOW));
  if (inner.is_open()) {
    folder_ = std::move(inner);
    return absl::OkStatus();
  }
  struct stat there = {};
  const bool is_other = fstatat(folder_.fd(), part.c_str(), &there, AT_SYMLINK_NOFOLLOW) == 0 &&
                        !S_ISDIR(there.st_mode);
  return is_other ? InTheWay(shown, there) : Check(false);
}

// Files that carry their own CRC-32C all have the same one, so the time counts too.
bool TargetFile::Equals(const object::v1::ObjectInfo& info) const {
  if (!old_.has_value() || static_cast<uint64_t>(old_->st_size) != info.size() ||
      old_->st_mtim.tv_sec != FileTimeOf(info.version()).tv_sec ||
      old_->st_mtim.tv_nsec != FileTimeOf(info.version()).tv_nsec) {
    return false;
  }
  const int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
  return LocalFile(openat(folder_.fd(), name_.c_str(), flags)).Checksum() == info.crc32c();
}

absl::Status TargetFile::Open() {
  if (file_.is_open()) return absl::OkStatus();
  if (old_.has_value() && !S_ISREG(old_->st_mode)) {
    file_ = LocalFile(open(path_.c_str(), O_WRONLY | O_CLOEXEC));
    return Check(file_.is_open());
  }
  // Renaming would also replace a file that is protected against writing.
  if (old_.has_value() && faccessat(folder_.fd(), name_.c_str(), W_OK, 0) != 0) return Check(false);
  is_lasting_ = OpenLastingDraft();
  if (!is_lasting_) {
    const std::string draft = absl::StrCat(kDraftPrefix, "x", std::random_device()(), kDraftSuffix);
    file_ = LocalFile(openat(folder_.fd(), draft.c_str(), kDraftFlags | O_EXCL,
                             old_.has_value() ? old_->st_mode & 0777 : 0666));
    if (!file_.is_open()) return Check(false);
    draft_ = draft;
  }
  // The umask may have taken permissions away.
  if (old_.has_value()) fchmod(file_.fd(), old_->st_mode & 0777);
  return absl::OkStatus();
}

// The draft's name is known to all, so it serves only if it is the user's own, and not in use.
bool TargetFile::OpenLastingDraft() {
  const std::string draft =
      absl::StrCat(kDraftPrefix, absl::Hex(api::Crc32c(name_), absl::kZeroPad8), kDraftSuffix);
  const mode_t mode = old_.has_value() ? old_->st_mode & 0777 : 0666;
  LocalFile file(openat(folder_.fd(), draft.c_str(), kDraftFlags | O_EXCL, mode));
  const bool is_new = file.is_open();
  if (!is_new) file = LocalFile(openat(folder_.fd(), draft.c_str(), kDraftFlags & ~O_CREAT));
  if (!file.is_open()) return false;
  if (flock(file.fd(), LOCK_EX | LOCK_NB) != 0) {
    // The file system may have no locks.
    if (errno != EWOULDBLOCK && is_new) unlinkat(folder_.fd(), draft.c_str(), 0);
    return false;
  }
  struct stat opened = {};
  struct stat named = {};
  if (fstat(file.fd(), &opened) != 0 ||
      fstatat(folder_.fd(), draft.c_str(), &named, AT_SYMLINK_NOFOLLOW) != 0 ||
      opened.st_ino != named.st_ino || !S_ISREG(opened.st_mode) || opened.st_nlink != 1 ||
      (!is_new && opened.st_uid != geteuid())) {
    return false;
  }
  file_ = std::move(file);
  draft_ = draft;
  std::array<char, 24> text{};
  const ssize_t size = readlinkat(folder_.fd(), MarkerName().c_str(), text.data(), text.size());
  marked_ = size > 0;
  if (marked_ && absl::SimpleAtoi({text.data(), static_cast<size_t>(size)}, &kept_version_))
    kept_bytes_ = static_cast<uint64_t>(opened.st_size);
  return true;
}

std::string TargetFile::MarkerName() const {
  return absl::StrCat(absl::StripSuffix(draft_, kDraftSuffix), ".version", kDraftSuffix);
}

absl::Status TargetFile::Clear() {
  kept_bytes_ = 0;
  if (std::exchange(marked_, false)) unlinkat(folder_.fd(), MarkerName().c_str(), 0);
  // Truncating an empty file would make ext4 write it out when it is closed.
  return Check(draft_.empty() || lseek(file_.fd(), 0, SEEK_END) == 0 ||
               ftruncate(file_.fd(), 0) == 0);
}

void TargetFile::Mark(uint64_t version) {
  marked_ = is_lasting_ &&
            symlinkat(absl::StrCat(version).c_str(), folder_.fd(), MarkerName().c_str()) == 0;
}

absl::Status TargetFile::Write(absl::string_view bytes) {
  std::string escaped;
  if (draft_.empty() && isatty(file_.fd()) == 1) {
    escaped = EscapeForTerminal(bytes);
    bytes = escaped;
  }
  errno = api::WriteFully(file_.fd(), bytes);
  return Check(errno == 0);
}

void TargetFile::SetTime(uint64_t version) const {
  const std::array<timespec, 2> times = {timespec{0, UTIME_OMIT}, FileTimeOf(version)};
  futimens(file_.fd(), times.data());
}

absl::Status TargetFile::Finish() {
  if (draft_.empty()) return absl::OkStatus();
  if (std::exchange(marked_, false)) unlinkat(folder_.fd(), MarkerName().c_str(), 0);
  if (old_.has_value()) {
    const LocalFile old(openat(folder_.fd(), name_.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    if (old.is_open() && !api::CopyOwnerAndPermissions(old.fd(), file_.fd())) return CopyInPlace();
  }
  if (fsync(file_.fd()) != 0) return Check(false);
  if (renameat(folder_.fd(), draft_.c_str(), folder_.fd(), name_.c_str()) != 0) {
    // The file may be mounted there, as in a container.
    return errno == EBUSY ? CopyInPlace() : Check(false);
  }
  draft_.clear();
  return absl::OkStatus();
}

// The room is taken first, so that a full disk leaves the old content.
absl::Status TargetFile::CopyInPlace() {
  const LocalFile target(openat(folder_.fd(), name_.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC));
  struct stat draft = {};
  if (!target.is_open() || fstat(file_.fd(), &draft) != 0) return Check(false);
  if (fallocate(target.fd(), FALLOC_FL_KEEP_SIZE, 0, draft.st_size) != 0 &&
      (errno == ENOSPC || errno == EDQUOT))
    return Check(false);
  bool ok = true;
  for (off_t offset = 0; ok && offset < draft.st_size;)
    ok = sendfile(target.fd(), file_.fd(), &offset, draft.st_size - offset) > 0;
  ok = ok && ftruncate(target.fd(), draft.st_size) == 0;
  const std::array<timespec, 2> times = {timespec{0, UTIME_OMIT}, draft.st_mtim};
  if (ok) futimens(target.fd(), times.data());
  if (ok && fsync(target.fd()) == 0) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      Check(false).message(), "; it may hold only a part of the object, so get that again"));
}

absl::Status TargetFile::Check(bool ok) {
  if (ok) return absl::OkStatus();
  disk_is_full_ = errno == ENOSPC || errno == EDQUOT || errno == EROFS;
  return LocalFileError("write", path_);
}

}  // namespace rasputin::client
