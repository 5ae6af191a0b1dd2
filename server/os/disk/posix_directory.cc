// System calls of posix_directory.h. Every path goes through openat and its kin, relative to the
// folder opened once: a renamed folder stays the same folder.

#include "server/os/disk/posix_directory.h"

#include <dirent.h>
#include <fcntl.h>
#include <glog/logging.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <climits>
#include <cstring>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "consensus/log/segment_set.h"
#include "kv/engine/reread.h"
#include "server/os/disk/blank_file.h"

namespace rasputin::server {
namespace {

using consensus::log::SegmentFile;

constexpr absl::string_view kUnfinished = ".unfinished";
constexpr mode_t kFileMode = 0600;
constexpr mode_t kFolderMode = 0700;
constexpr size_t kZerosAtOnce = 1 << 20;
constexpr uint64_t kLargeWriteBytes = 256 << 10;
constexpr off_t kPrefetchedAtOnce = 1 << 20;

absl::Status ErrnoStatus(int error, const std::string& what) {
  const std::string message = absl::StrCat(what, ": ", std::strerror(error));
  switch (error) {
    case ENOSPC:
    case EDQUOT:
      return absl::ResourceExhaustedError(message);
    case ENOENT:
      return absl::NotFoundError(message);
    case EEXIST:
      return absl::AlreadyExistsError(message);
    case EACCES:
    case EPERM:
    case EROFS:
      return absl::PermissionDeniedError(message);
    case ENOTDIR:
      return absl::FailedPreconditionError(message);
    default:
      return absl::InternalError(message);
  }
}

// Repeats a call that a signal interrupted.
template <typename Call>
auto Retry(Call call) {
  decltype(call()) result;
  do {
    result = call();
  } while (result < 0 && errno == EINTR);
  return result;
}

absl::Status WriteAll(int descriptor, uint64_t offset, absl::string_view data,
                      const std::string& path) {
  while (!data.empty()) {
    const ssize_t written = Retry(
        [&] { return pwrite(descriptor, data.data(), data.size(), static_cast<off_t>(offset)); });
    if (written < 0) return ErrnoStatus(errno, absl::StrCat("write ", path));
    if (written == 0) return absl::InternalError(absl::StrCat("write ", path, ": nothing written"));
    offset += static_cast<uint64_t>(written);
    data.remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

class PosixFile final : public SegmentFile {
 public:
  PosixFile(std::string path, int descriptor, uint64_t size, std::shared_ptr<bool> writes_are_large)
      : path_(std::move(path)),
        descriptor_(descriptor),
        size_(size),
        writes_are_large_(std::move(writes_are_large)) {}
  ~PosixFile() override { close(descriptor_); }

  absl::Status Write(uint64_t offset, absl::string_view data) override {
    absl::Status status = WriteAll(descriptor_, offset, data, path_);
    if (status.ok() && offset + data.size() > Size()) size_.store(offset + data.size());
    return status;
  }

  absl::Status WriteParts(uint64_t offset, const std::vector<absl::string_view>& parts) override {
    NoteWrite(parts);
    if (parts.size() == 1) return Write(offset, parts.front());
    std::vector<iovec> vectors;
    for (const absl::string_view part : parts) {
      vectors.push_back({const_cast<char*>(part.data()), part.size()});
    }
    for (size_t first = 0; first < parts.size(); first += IOV_MAX) {
      const size_t count = std::min<size_t>(IOV_MAX, parts.size() - first);
      const ssize_t written = Retry([&] {
        return pwritev(descriptor_, &vectors[first], static_cast<int>(count),
                       static_cast<off_t>(offset));
      });
      if (written < 0) return ErrnoStatus(errno, absl::StrCat("write ", path_));
      // Write adds what a short write has left out, and notes the size of the file.
      const uint64_t reached = offset + static_cast<uint64_t>(written);
      for (size_t i = first; i < first + count; ++i) {
        const uint64_t from = std::clamp<uint64_t>(reached, offset, offset + parts[i].size());
        absl::Status status = Write(from, parts[i].substr(from - offset));
        if (!status.ok()) return status;
        offset += parts[i].size();
      }
    }
    return absl::OkStatus();
  }

  absl::Status Sync() override {
    if (Retry([&] { return fdatasync(descriptor_); }) == 0) return absl::OkStatus();
    // Also "no space" is a failed sync here: what was written is in doubt.
    return absl::InternalError(absl::StrCat("sync ", path_, ": ", std::strerror(errno)));
  }

  absl::Status Read(uint64_t offset, uint64_t length, std::string* out) const override {
    out->resize(length);
    uint64_t done = 0;
    while (done < length) {
      const ssize_t got = Retry([&] {
        return pread(descriptor_, &(*out)[done], length - done, static_cast<off_t>(offset + done));
      });
      if (got < 0) return ErrnoStatus(errno, absl::StrCat("read ", path_));
      if (got == 0) {
        return absl::OutOfRangeError(absl::StrCat("read ", path_, " up to ", offset + length,
                                                  ": it ends at ", offset + done));
      }
      done += static_cast<uint64_t>(got);
    }
    return absl::OkStatus();
  }

  absl::Status Reread(uint64_t offset, uint64_t length, std::string* out) const override {
    const int cause = kv::Reread(descriptor_, offset, length, out);
    if (cause != 0) return ErrnoStatus(cause, absl::StrCat("read ", path_));
    return out->size() == length ? absl::OkStatus() : Read(offset, length, out);
  }

  // The kernel limits how much it reads for one piece of advice.
  void Prefetch() const override {
    for (off_t at = 0; at < static_cast<off_t>(Size()); at += kPrefetchedAtOnce) {
      posix_fadvise(descriptor_, at, kPrefetchedAtOnce, POSIX_FADV_WILLNEED);
    }
  }

  uint64_t Size() const override { return size_.load(); }

 private:
  void NoteWrite(const std::vector<absl::string_view>& parts) {
    uint64_t bytes = 0;
    for (const absl::string_view part : parts) bytes += part.size();
    (bytes >= kLargeWriteBytes ? large_bytes_ : small_bytes_) += bytes;
    *writes_are_large_ = large_bytes_ > small_bytes_;
  }

  const std::string path_;
  const int descriptor_;
  std::atomic<uint64_t> size_;
  const std::shared_ptr<bool> writes_are_large_;
  uint64_t large_bytes_ = 0;
  uint64_t small_bytes_ = 0;
};

// Takes the blocks first, so that a disk without space for them is not filled for nothing. File
// systems that cannot do so find out while writing.
absl::Status TakeSpace(int descriptor, uint64_t bytes, const std::string& path) {
  if (bytes == 0) return absl::OkStatus();
  if (Retry([&] { return fallocate(descriptor, 0, 0, static_cast<off_t>(bytes)); }) == 0) {
    return absl::OkStatus();
  }
  if (errno != ENOSPC && errno != EDQUOT) return absl::OkStatus();
  return ErrnoStatus(errno, absl::StrCat("create ", path));
}

void CheckName(const std::string& name) {
  CHECK(!name.empty() && name[0] != '.' && name.find('/') == std::string::npos) << name;
}

}  // namespace

PosixDirectory::PosixDirectory(std::string path, int descriptor)
    : path_(std::move(path)), descriptor_(descriptor) {}

PosixDirectory::~PosixDirectory() {
  blank_.reset();
  close(descriptor_);
}

absl::StatusOr<std::unique_ptr<PosixDirectory>> PosixDirectory::At(const std::string& path) {
  bool created = false;
  if (mkdir(path.c_str(), kFolderMode) == 0) {
    created = true;
  } else if (errno != EEXIST) {
    return ErrnoStatus(errno, absl::StrCat("create folder ", path));
  }
  const int descriptor = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (descriptor < 0) return ErrnoStatus(errno, absl::StrCat("open folder ", path));
  std::unique_ptr<PosixDirectory> directory(new PosixDirectory(path, descriptor));
  if (faccessat(descriptor, ".", R_OK | W_OK | X_OK, AT_EACCESS) != 0) {
    return ErrnoStatus(errno, absl::StrCat("use folder ", path));
  }
  if (created) {
    // The folder's own name is durable once its parent is synced.
    const int parent = openat(descriptor, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0) return ErrnoStatus(errno, absl::StrCat("open the folder of ", path));
    const int synced = fsync(parent);
    const int error = errno;
    close(parent);
    if (synced != 0) return ErrnoStatus(error, absl::StrCat("sync the folder of ", path));
  }
  // A process that was killed may have given names that no sync has followed, and a later sync of a
  // file's data need not write them.
  if (absl::Status status = directory->SyncNames(); !status.ok()) return status;
  return directory;
}

absl::Status PosixDirectory::RemoveLeftovers(
    const std::function<bool(const std::string&)>& is_own) {
  const absl::StatusOr<std::vector<std::string>> names = List();
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (!absl::EndsWith(name, kUnfinished) || !is_own(name)) continue;
    if (absl::Status status = Remove(name); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<std::string>> PosixDirectory::List() {
  const int descriptor = openat(descriptor_, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (descriptor < 0) return ErrnoStatus(errno, absl::StrCat("open folder ", path_));
  DIR* const folder = fdopendir(descriptor);
  if (folder == nullptr) {
    const int error = errno;
    close(descriptor);
    return ErrnoStatus(error, absl::StrCat("list folder ", path_));
  }
  std::vector<std::string> names;
  errno = 0;
  while (const dirent* entry = readdir(folder)) {
    struct stat about;
    if (fstatat(descriptor_, entry->d_name, &about, AT_SYMLINK_NOFOLLOW) != 0) {
      // A log whose newest segment is overlooked would seem whole.
      if (errno != ENOENT) break;
    } else if (S_ISREG(about.st_mode) && entry->d_name[0] != '.') {
      names.push_back(entry->d_name);
    }
    errno = 0;
  }
  const int error = errno;
  closedir(folder);
  if (error != 0) return ErrnoStatus(error, absl::StrCat("list folder ", path_));
  std::sort(names.begin(), names.end());
  return names;
}

absl::StatusOr<std::unique_ptr<SegmentFile>> PosixDirectory::Open(const std::string& name) {
  CheckName(name);
  const std::string path = absl::StrCat(path_, "/", name);
  const int descriptor = openat(descriptor_, name.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW);
  if (descriptor < 0) return ErrnoStatus(errno, absl::StrCat("open ", path));
  struct stat about;
  if (fstat(descriptor, &about) != 0) {
    const int error = errno;
    close(descriptor);
    return ErrnoStatus(error, absl::StrCat("open ", path));
  }
  if (uint64_t sequence = 0; consensus::log::ParseSegmentName(name, &sequence)) {
    const std::lock_guard<std::mutex> lock(segments_mutex_);
    segments_.insert(name);
  }
  return {std::make_unique<PosixFile>(path, descriptor, static_cast<uint64_t>(about.st_size),
                                      writes_are_large_)};
}

absl::Status PosixDirectory::SyncNames() {
  if (fsync(descriptor_) == 0) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("sync folder ", path_, ": ", std::strerror(errno)));
}

absl::Status PosixDirectory::WriteNew(const std::string& name, absl::string_view content,
                                      uint64_t zeros) {
  CheckName(name);
  const std::string unfinished = absl::StrCat(name, kUnfinished);
  const std::string path = absl::StrCat(path_, "/", unfinished);
  const int descriptor = openat(descriptor_, unfinished.c_str(),
                                O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, kFileMode);
  if (descriptor < 0) return ErrnoStatus(errno, absl::StrCat("create ", path));
  absl::Status status = TakeSpace(descriptor, zeros, path);
  if (status.ok()) status = WriteAll(descriptor, 0, content, path);
  const std::string block(std::min<uint64_t>(zeros, kZerosAtOnce), '\0');
  for (uint64_t done = 0; done < zeros && status.ok(); done += block.size()) {
    status = WriteAll(
        descriptor, done,
        absl::string_view(block).substr(0, std::min<uint64_t>(zeros - done, block.size())), path);
  }
  // Delayed allocation may notice only now that there is no space; nobody relies on the file yet.
  if (status.ok() && fsync(descriptor) != 0) {
    status = ErrnoStatus(errno, absl::StrCat("sync ", path));
  }
  close(descriptor);
  if (status.ok() && renameat(descriptor_, unfinished.c_str(), descriptor_, name.c_str()) != 0) {
    status = ErrnoStatus(errno, absl::StrCat("rename ", path));
  }
  if (!status.ok()) {
    unlinkat(descriptor_, unfinished.c_str(), 0);
    return status;
  }
  return SyncNames();
}

absl::StatusOr<std::unique_ptr<SegmentFile>> PosixDirectory::Create(const std::string& name,
                                                                    uint64_t size_bytes) {
  CheckName(name);
  if (faccessat(descriptor_, name.c_str(), F_OK, 0) == 0) {
    return ErrnoStatus(EEXIST, absl::StrCat("create ", path_, "/", name));
  }
  const bool prepared =
      blank_ != nullptr && blank_->size_bytes() == size_bytes && blank_->FinishAs(name);
  blank_.reset();
  const absl::Status status = prepared ? SyncNames() : WriteNew(name, "", size_bytes);
  if (!status.ok()) return status;
  return Open(name);
}

void PosixDirectory::PrepareCreate(uint64_t size_bytes) {
  if (blank_ != nullptr) return;
  blank_ = std::make_unique<BlankFile>(descriptor_, absl::StrCat("spare", kUnfinished), size_bytes,
                                       /*fills=*/!*writes_are_large_);
}

absl::Status PosixDirectory::Rename(const std::string& from, const std::string& to) {
  CheckName(from);
  CheckName(to);
  ForgetSegment(from);
  if (renameat(descriptor_, from.c_str(), descriptor_, to.c_str()) != 0) {
    return ErrnoStatus(errno, absl::StrCat("rename ", path_, "/", from, " to ", to));
  }
  return SyncNames();
}

absl::Status PosixDirectory::Remove(const std::string& name) {
  CheckName(name);
  ForgetSegment(name);
  if (unlinkat(descriptor_, name.c_str(), 0) != 0) {
    return ErrnoStatus(errno, absl::StrCat("remove ", path_, "/", name));
  }
  return SyncNames();
}

absl::Status PosixDirectory::ReplaceFile(const std::string& name, absl::string_view content) {
  return WriteNew(name, content, 0);
}

absl::StatusOr<std::string> PosixDirectory::ReadFile(const std::string& name) {
  absl::StatusOr<std::unique_ptr<SegmentFile>> file = Open(name);
  if (!file.ok()) return file.status();
  std::string content;
  absl::Status status = (*file)->Reread(0, (*file)->Size(), &content);
  if (!status.ok()) return status;
  return content;
}

absl::StatusOr<uint64_t> PosixDirectory::FreeBytes() {
  struct statvfs about;
  if (fstatvfs(descriptor_, &about) != 0) {
    return ErrnoStatus(errno, absl::StrCat("ask for the free space of ", path_));
  }
  return uint64_t{about.f_bavail} * about.f_frsize;
}

void PosixDirectory::ForgetSegment(const std::string& name) {
  const std::lock_guard<std::mutex> lock(segments_mutex_);
  segments_.erase(name);
}

// The log forgets a segment before it gives the name up, and never uses that name again.
bool PosixDirectory::HasVanished(const std::string& name) const {
  if (faccessat(descriptor_, name.c_str(), F_OK, 0) == 0 || errno != ENOENT) return false;
  const std::lock_guard<std::mutex> lock(segments_mutex_);
  return segments_.count(name) > 0;
}

std::vector<std::string> PosixDirectory::ListVanishedSegments() const {
  std::unique_lock<std::mutex> lock(segments_mutex_);
  const std::set<std::string> names = segments_;
  lock.unlock();
  std::vector<std::string> paths;
  for (const std::string& name : names) {
    if (HasVanished(name)) paths.push_back(absl::StrCat(path_, "/", name));
  }
  return paths;
}

std::string PosixDirectory::NewestSegment() const {
  const std::lock_guard<std::mutex> lock(segments_mutex_);
  return segments_.empty() ? "" : *segments_.rbegin();
}

std::optional<std::string> PosixDirectory::FindVanishedTail() const {
  const std::string name = NewestSegment();
  if (name.empty()) return std::nullopt;
  return HasVanished(name) ? std::optional(absl::StrCat(path_, "/", name)) : std::nullopt;
}

}  // namespace rasputin::server
