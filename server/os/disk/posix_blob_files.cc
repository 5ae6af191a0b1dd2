// Implements posix_blob_files.h with Linux's calls.
//
// A file with unsynced bytes stays open, because a new descriptor might not learn of a failed
// write.

#include "server/os/disk/posix_blob_files.h"

#include <errno.h>
#include <fcntl.h>
#include <glog/logging.h>
#include <pthread.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "kv/engine/reread.h"
#include "server/os/disk/descriptor.h"
#include "server/os/disk/direct_writer.h"

namespace rasputin::server {
namespace {

using kv::BlobFileId;
using kv::Extent;
using Lock = std::lock_guard<std::mutex>;

// A sync of the log waits for all that the disk has queued. So bytes go there early, in such steps.
constexpr uint64_t kWriteBackBytes = 1 << 20;
// This many unsynced bytes are synced without being asked.
constexpr uint64_t kSyncBytes = 16 << 20;
// Bytes that come faster than this are a *stream*. Only its newest part stays in the page cache.
constexpr uint64_t kStreamBytesPerMs = 32 << 10;
constexpr uint64_t kStreamKeptBytes = 64 << 20;
// Beyond this many waiting loads, a read waits for the disk itself.
constexpr size_t kLoadsMax = 256;
constexpr uint64_t kDirectAlignment = 4096;

bool IsFull(int cause) { return cause == ENOSPC || cause == EDQUOT; }
bool MayPass(int cause) { return cause == EMFILE || cause == ENFILE || cause == ENOMEM; }

// The next three functions return 0 or an errno. ENODATA means that the file ends too early.
int ReadAtLeast(int fd, uint64_t offset, iovec into, size_t needed, int flags) {
  for (size_t done = 0; done < needed;) {
    const iovec rest = {static_cast<char*>(into.iov_base) + done, into.iov_len - done};
    const ssize_t got = preadv2(fd, &rest, 1, static_cast<off_t>(offset + done), flags);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return got == 0 ? ENODATA : errno;
    done += static_cast<size_t>(got);
  }
  return 0;
}

int ReadDirectly(const std::string& path, const Extent& extent, std::string* bytes) {
  const Descriptor file(path, O_RDONLY | O_DIRECT);
  if (file.fd < 0) return file.cause;
  const size_t lead = extent.offset % kDirectAlignment;
  const size_t size =
      (lead + extent.size + kDirectAlignment - 1) / kDirectAlignment * kDirectAlignment;
  bytes->resize(size + kDirectAlignment);
  const size_t skip = -reinterpret_cast<uintptr_t>(bytes->data()) % kDirectAlignment;
  const int cause = ReadAtLeast(file.fd, extent.offset - lead, {bytes->data() + skip, size},
                                lead + extent.size, 0);
  bytes->erase(0, skip + lead).resize(extent.size);
  return cause;
}

int PunchHole(int fd, uint64_t offset, uint64_t size) {
  const int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
  return fallocate(fd, mode, static_cast<off_t>(offset), static_cast<off_t>(size)) == 0 ? 0 : errno;
}

// Lists the entries of a folder whose names are numbers. A missing folder has none.
absl::StatusOr<std::vector<uint64_t>> ListNumbers(const std::string& folder) {
  std::vector<uint64_t> numbers;
  std::error_code error;
  std::filesystem::directory_iterator at(folder, error);
  for (; !error && at != std::filesystem::directory_iterator(); at.increment(error)) {
    const std::string name = at->path().filename().string();
    uint64_t number = 0;
    if (absl::SimpleAtoi(name, &number) && absl::StrCat(number) == name) numbers.push_back(number);
  }
  if (!error || error.value() == ENOENT) return numbers;
  return absl::FailedPreconditionError(absl::StrCat(folder, " cannot be read (", error.message(),
                                                    "): check that it is a folder of this user"));
}

// Runs jobs in order in a thread of its own.
class Worker {
 public:
  explicit Worker(
      const char* name, std::function<void()> on_idle = [] {})
      : name_(name), on_idle_(std::move(on_idle)) {}
  ~Worker() { Stop(); }

  // Waits for the running job, and drops all others, also those that are added later.
  void Stop() {
    std::unique_lock<std::mutex> lock(mutex_);
    stopping_ = true;
    lock.unlock();
    wake_.notify_one();
    if (thread_.joinable()) thread_.join();
  }
  void Add(std::function<void()> job) {
    const Lock lock(mutex_);
    if (stopping_) return;
    if (!thread_.joinable()) thread_ = std::thread([this] { Run(); });
    jobs_.push_back(std::move(job));
    ++unfinished_;
    wake_.notify_one();
  }
  size_t unfinished() const { return unfinished_; }

 private:
  void Run() {
    pthread_setname_np(pthread_self(), name_);
    while (true) {
      std::unique_lock<std::mutex> lock(mutex_);
      wake_.wait(lock, [this] { return stopping_ || !jobs_.empty(); });
      if (stopping_) return;
      const std::function<void()> job = std::move(jobs_.front());
      jobs_.pop_front();
      lock.unlock();
      job();
      if (--unfinished_ == 0) on_idle_();
    }
  }

  const char* const name_;
  const std::function<void()> on_idle_;
  std::atomic<size_t> unfinished_{0};
  std::mutex mutex_;  // It guards the fields below.
  std::condition_variable wake_;
  std::deque<std::function<void()>> jobs_;
  bool stopping_ = false;
  std::thread thread_;
};

class Files final : public PosixBlobFiles {
 public:
  Files(std::string folder, uint64_t queue_bytes)
      : folder_(std::move(folder)),
        writer_(queue_bytes, [this](const DirectWriter::File& file, const Extent& at, int cause) {
          if (cause != 0) return Fail(file.path, cause);
          OnAppended(file.path, file.descriptor, at);
          return absl::OkStatus();
        }) {
    struct stat about = {};
    // A copy of the folder may have the file's length without its space.
    if (stat(reserve_path_.c_str(), &about) == 0) {
      reserve_bytes_ = static_cast<uint64_t>(std::min<off_t>(about.st_size, about.st_blocks * 512));
    }
  }

  // The workers and the writer use each other, so the workers end before either is destroyed.
  ~Files() override {
    for (Worker* worker : {&loader_, &freer_, &syncer_}) worker->Stop();
  }

  absl::StatusOr<std::map<BlobFileId, uint64_t>> List() override;
  absl::Status Append(BlobFileId file, uint64_t offset, absl::string_view header,
                      absl::string_view payload) override {
    return Add(file, offset, header, payload, /*may_queue=*/false);
  }
  absl::Status Queue(BlobFileId file, uint64_t offset, absl::string_view header,
                     absl::string_view payload) override {
    return Add(file, offset, header, payload, /*may_queue=*/true);
  }
  uint64_t QueuedBytes() const override { return writer_.queue().waiting_bytes(); }
  absl::StatusOr<std::string> Read(const Extent& extent, Source source) override;
  void Reopen(BlobFileId file) override {
    kv::Uncache(PathOf(file));  // The cache may hold the result of a wrong read.
    writer_.queue().Forget(file);
    const Lock lock(mutex_);
    open_.erase(file);
  }
  bool IsLoading() const override { return loader_.unfinished() > 0; }
  absl::Status Sync() override;
  uint64_t UnsyncedBytes() const override { return QueuedBytes() + unsynced_bytes_; }
  void Punch(const Extent& extent) override;
  void Remove(BlobFileId file) override;
  bool IsFreeing() const override { return freer_.unfinished() > 0; }
  kv::DiskSpace Space() const override;
  void SetReserve(uint64_t bytes, uint64_t margin_bytes) override;
  uint64_t ReserveBytes() const override { return reserve_bytes_; }
  void OnLoaded(std::function<void()> loaded) override {
    const Lock lock(loaded_mutex_);
    loaded_ = std::move(loaded);
  }
  std::vector<std::string> ListVanished() override;

 private:
  struct OpenFile {
    SharedDescriptor descriptor;
    uint64_t last_use = 0;
  };
  struct Unsynced {
    SharedDescriptor descriptor;
    uint64_t bytes = 0;
    uint64_t written_back = 0;  // The bytes before this offset are on their way to the disk.
    Extent written{};
  };

  std::string FolderOf(uint64_t collection_id) const {
    return absl::StrCat(folder_, "/", collection_id);
  }
  std::string PathOf(BlobFileId file) const {
    return absl::StrCat(FolderOf(file.collection_id), "/", file.number);
  }
  SharedDescriptor Open(BlobFileId file);
  void Close(BlobFileId file);
  // Returns 0 or an errno.
  int Create(BlobFileId file);
  absl::Status Add(BlobFileId file, uint64_t offset, absl::string_view header,
                   absl::string_view payload, bool may_queue);
  void OnAppended(const std::string& path, const SharedDescriptor& descriptor,
                  const Extent& extent);
  absl::Status Fail(const std::string& path, int cause);
  void UncacheStreams(const std::map<std::string, Unsynced>& synced);
  void PunchAll(BlobFileId file);
  void CheckHoles();
  void ResizeReserve(uint64_t bytes, uint64_t margin_bytes);

  const std::string folder_;
  const std::string parent_ = std::filesystem::path(folder_).parent_path().string();
  const std::string reserve_path_ = folder_ + "/RESERVE";
  std::atomic<uint64_t> unsynced_bytes_{0};
  std::atomic<uint64_t> reserve_bytes_{0};
  std::atomic<uint64_t> reserve_requests_{0};  // Only the last one counts.
  std::mutex sync_mutex_;     // A sync must not return while an earlier one is still running.
  std::mutex folder_mutex_;   // No folder is removed while a file is being created in it.
  std::mutex reserve_mutex_;  // It is held while the reserve changes.
  std::mutex loaded_mutex_;
  std::function<void()> loaded_;

  // `sync_mutex_` guards these.
  std::chrono::steady_clock::time_point synced_at_ = std::chrono::steady_clock::now();
  std::deque<Extent> streamed_;  // These parts of streams are still cached. The oldest is first.
  uint64_t streamed_bytes_ = 0;

  std::mutex mutex_;  // It guards the fields below, and is taken after the others.
  std::map<BlobFileId, OpenFile> open_;
  std::set<BlobFileId> existing_;  // A file leaves this set before it is removed.
  std::map<BlobFileId, SharedDescriptor> vanished_;
  uint64_t uses_ = 0;
  uint64_t closes_ = 0;
  std::map<std::string, Unsynced> unsynced_;  // The key is the path of a file or a folder.
  uint64_t syncing_bytes_ = 0;  // The running sync has taken this part of the unsynced bytes.
  bool sync_queued_ = false;
  std::map<BlobFileId, std::vector<Extent>> holes_;
  absl::Status failure_;

  Worker syncer_{"bulk-sync"};
  Worker freer_{"bulk-free"};
  Worker loader_{"bulk-load", [this] {
                   const Lock lock(loaded_mutex_);
                   if (loaded_) loaded_();
                 }};
  DirectWriter writer_;
};

absl::StatusOr<std::map<BlobFileId, uint64_t>> Files::List() {
  CheckHoles();
  const absl::StatusOr<std::vector<uint64_t>> collections = ListNumbers(folder_);
  if (!collections.ok()) return collections.status();
  std::map<BlobFileId, uint64_t> lengths;
  for (const uint64_t collection_id : *collections) {
    const absl::StatusOr<std::vector<uint64_t>> numbers = ListNumbers(FolderOf(collection_id));
    if (!numbers.ok()) return numbers.status();
    for (const uint64_t number : *numbers) {
      const std::string path = PathOf({collection_id, number});
      struct stat about = {};
      if (stat(path.c_str(), &about) != 0 || access(path.c_str(), R_OK | W_OK) != 0) {
        return absl::FailedPreconditionError(absl::StrCat(
            path, " cannot be used (", strerror(errno), "): give it to user ", geteuid()));
      }
      lengths[{collection_id, number}] = static_cast<uint64_t>(about.st_size);
    }
  }
  const Lock lock(mutex_);
  for (const auto& [file, length] : lengths) existing_.insert(file);
  return lengths;
}

std::vector<std::string> Files::ListVanished() {
  std::unique_lock<std::mutex> lock(mutex_);
  const std::set<BlobFileId> files = existing_;
  lock.unlock();
  std::vector<std::string> paths;
  for (const BlobFileId file : files) {
    if (access(PathOf(file).c_str(), F_OK) == 0 || errno != ENOENT) continue;
    const Lock again(mutex_);
    if (existing_.count(file) == 0) continue;
    paths.push_back(PathOf(file));
    if (const auto open = open_.find(file); open != open_.end())
      vanished_.insert({file, open->second.descriptor});
  }
  return paths;
}

void Files::CheckHoles() {
  const std::string path = folder_ + ".probe";
  const Descriptor probe(path, O_RDWR | O_CREAT);
  unlink(path.c_str());
  LOG_IF(WARNING, PunchHole(probe.fd, 0, kDirectAlignment) == EOPNOTSUPP)
      << "The file system of " << parent_
      << " makes no holes in files: the space of large values comes back only when a whole bulk "
         "file is dead. Use ext4 or XFS. event=file-system-lacking";
}

// Files are opened and closed without the lock, because both may wait for the disk.
SharedDescriptor Files::Open(BlobFileId file) {
  SharedDescriptor evicted;
  std::unique_lock<std::mutex> lock(mutex_);
  if (const auto known = open_.find(file); known != open_.end()) {
    known->second.last_use = ++uses_;
    return known->second.descriptor;
  }
  if (const auto kept = vanished_.find(file); kept != vanished_.end()) return kept->second;
  const uint64_t closes = closes_;
  lock.unlock();
  auto descriptor = std::make_shared<const Descriptor>(PathOf(file), O_RDWR);
  lock.lock();
  // The file may have been removed meanwhile, and would keep its space while it is open.
  if (descriptor->fd < 0 || closes != closes_) return descriptor;
  if (open_.size() >= kOpenFilesMax) {
    const auto oldest = std::min_element(open_.begin(), open_.end(), [](auto& a, auto& b) {
      return a.second.last_use < b.second.last_use;
    });
    evicted = std::move(open_.extract(oldest).mapped().descriptor);
  }
  open_.insert({file, {descriptor, ++uses_}});
  return descriptor;
}

// Drops the descriptors of a file that has been unlinked.
void Files::Close(BlobFileId file) {
  std::unique_lock<std::mutex> lock(mutex_);
  ++closes_;
  const auto open = open_.extract(file);
  const auto vanished = vanished_.extract(file);
  const auto unsynced = unsynced_.extract(PathOf(file));
  if (!unsynced.empty()) unsynced_bytes_ -= unsynced.mapped().bytes;
  lock.unlock();
}

int Files::Create(BlobFileId file) {
  const Lock folder_lock(folder_mutex_);
  std::map<std::string, SharedDescriptor> folders;
  for (const std::string& path : {parent_, folder_, FolderOf(file.collection_id)}) {
    if (path != parent_ && mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) return errno;
    folders[path] = std::make_shared<const Descriptor>(path, O_RDONLY | O_DIRECTORY);
    if (folders[path]->fd < 0) return folders[path]->cause;
  }
  const Descriptor made(PathOf(file), O_RDWR | O_CREAT | O_EXCL);
  const Lock lock(mutex_);
  for (auto& [path, descriptor] : folders) unsynced_[path].descriptor = std::move(descriptor);
  if (made.cause == 0) existing_.insert(file);
  return made.cause;
}

absl::Status Files::Add(BlobFileId file, uint64_t offset, absl::string_view header,
                        absl::string_view payload, bool may_queue) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (!failure_.ok()) return failure_;
  const bool too_many_open = unsynced_.size() >= 2 * kOpenFilesMax;
  lock.unlock();
  if (too_many_open) {
    if (absl::Status status = Sync(); !status.ok()) return status;
  }
  const std::string path = PathOf(file);
  int cause = offset == 0 ? Create(file) : 0;
  if (cause == 0) {
    const SharedDescriptor descriptor = Open(file);
    cause = descriptor->cause;
    if (cause == 0) {
      const absl::StatusOr<bool> queued =
          writer_.Append({file, path, descriptor}, offset, header, payload, may_queue);
      if (queued.value_or(true)) return queued.status();
      cause = descriptor->Write(offset, header);
    }
    if (cause == 0) cause = descriptor->Write(offset + header.size(), payload);
    if (cause == 0) {
      OnAppended(path, descriptor, {file, offset, header.size() + payload.size()});
      return absl::OkStatus();
    }
    if (offset == 0) {
      Remove(file);
    } else if (descriptor->fd >= 0 && ftruncate(descriptor->fd, static_cast<off_t>(offset)) != 0) {
      const int failure = errno;
      LOG(WARNING) << "The unused end of " << path << " keeps its space until the next start ("
                   << strerror(failure) << "). event=space-not-freed";
    }
  }
  const std::string text = absl::StrCat(path, ": ", strerror(cause));
  if (IsFull(cause)) return absl::ResourceExhaustedError(text);
  return MayPass(cause) || cause == ENOENT ? absl::UnavailableError(text) : Fail(path, cause);
}

void Files::OnAppended(const std::string& path, const SharedDescriptor& descriptor,
                       const Extent& extent) {
  const Lock lock(mutex_);
  const uint64_t step_begin = extent.offset - extent.offset % kWriteBackBytes;
  Unsynced& file = unsynced_.insert({path, {descriptor, 0, step_begin, extent}}).first->second;
  file.written.size = extent.end() - file.written.offset;
  file.bytes += extent.size;
  unsynced_bytes_ += extent.size;
  for (; file.written_back + kWriteBackBytes <= extent.end();
       file.written_back += kWriteBackBytes) {
    syncer_.Add([descriptor, offset = static_cast<off_t>(file.written_back)] {
      // It must not wait, because that would take the report of a failure from the next sync.
      sync_file_range(descriptor->fd, offset, kWriteBackBytes, SYNC_FILE_RANGE_WRITE);
    });
  }
  if (unsynced_bytes_ - syncing_bytes_ < kSyncBytes && unsynced_.size() < kOpenFilesMax) return;
  if (!std::exchange(sync_queued_, true)) syncer_.Add([this] { Sync().IgnoreError(); });
}

absl::Status Files::Fail(const std::string& path, int cause) {
  const Lock lock(mutex_);
  failure_.Update(absl::InternalError(absl::StrCat("writing ", path, " failed (", strerror(cause),
                                                   "): look at the disk, then start again")));
  return failure_;
}

absl::Status Files::Sync() {
  if (absl::Status status = writer_.queue().WriteAll(); !status.ok()) return status;
  const Lock sync_lock(sync_mutex_);
  std::unique_lock<std::mutex> lock(mutex_);
  std::map<std::string, Unsynced> files = std::exchange(unsynced_, {});
  syncing_bytes_ = unsynced_bytes_;
  sync_queued_ = false;
  lock.unlock();
  for (const auto& [path, file] : files) {
    const int fd = file.descriptor->fd;
    const bool is_folder = file.bytes == 0;
    if ((is_folder ? fsync(fd) : fdatasync(fd)) != 0) Fail(path, errno).IgnoreError();
  }
  UncacheStreams(files);
  files.clear();
  lock.lock();
  unsynced_bytes_ -= std::exchange(syncing_bytes_, 0);
  return failure_;
}

// A stream would otherwise push all else out of the cache, and make the kernel find new pages for
// each write, which in a virtual machine takes longer than the write itself.
void Files::UncacheStreams(const std::map<std::string, Unsynced>& synced) {
  const auto now = std::chrono::steady_clock::now();
  const auto ms = (now - std::exchange(synced_at_, now)) / std::chrono::milliseconds(1);
  for (const auto& [path, file] : synced) {
    if (file.bytes < kWriteBackBytes || file.bytes < ms * kStreamBytesPerMs) continue;
    streamed_.push_back(file.written);
    streamed_bytes_ += file.written.size;
  }
  for (; streamed_bytes_ > kStreamKeptBytes; streamed_.pop_front()) {
    const Extent& oldest = streamed_.front();
    streamed_bytes_ -= oldest.size;
    const Descriptor file(PathOf(oldest.file), O_RDONLY);
    posix_fadvise(file.fd, static_cast<off_t>(oldest.offset), static_cast<off_t>(oldest.size),
                  POSIX_FADV_DONTNEED);
  }
}

absl::StatusOr<std::string> Files::Read(const Extent& extent, Source source) {
  if (std::optional<std::string> queued = writer_.queue().Read(extent, source)) {
    return *std::move(queued);
  }
  std::string bytes;
  // EINVAL also comes from file systems without direct reads. A vanished file may still be open.
  int cause = source == Source::kDisk ? ReadDirectly(PathOf(extent.file), extent, &bytes) : EINVAL;
  if (cause == EINVAL || cause == ENOENT) {
    const SharedDescriptor file = Open(extent.file);
    bytes.resize(extent.size);
    const auto read = [&](int flags) {
      if (file->fd < 0) return file->cause;
      return ReadAtLeast(file->fd, extent.offset, {bytes.data(), extent.size}, extent.size, flags);
    };
    if (source == Source::kMemory && loader_.unfinished() < kLoadsMax) cause = read(RWF_NOWAIT);
    if (cause == EAGAIN) {
      loader_.Add([this, extent] { Read(extent, Source::kAny).IgnoreError(); });
      return absl::UnavailableError("a large value is being read from the disk");
    }
    // Some file systems refuse the flag, and Linux 5.9 and 5.10 may report a false end with it.
    if (cause != 0) cause = read(0);
  }
  if (cause == 0) return bytes;
  if (!MayPass(cause))
    return absl::DataLossError(cause == ENODATA ? "the file ends too early" : strerror(cause));
  return absl::UnavailableError(
      absl::StrCat(PathOf(extent.file), " cannot be read now (", strerror(cause),
                   "): nothing is damaged; let the process open more files (ulimit -n)"));
}

void Files::Punch(const Extent& extent) {
  const Lock lock(mutex_);
  std::vector<Extent>& holes = holes_[extent.file];
  if (holes.empty()) freer_.Add([this, file = extent.file] { PunchAll(file); });
  holes.push_back(extent);
}

// It has a descriptor of its own, so that its sync hides no failure from Sync.
void Files::PunchAll(BlobFileId file) {
  const Descriptor descriptor(PathOf(file), O_RDWR);
  std::unique_lock<std::mutex> lock(mutex_);
  const std::vector<Extent> holes = std::move(holes_.extract(file).mapped());
  lock.unlock();
  int cause = descriptor.cause;
  for (const Extent& hole : holes) {
    if (descriptor.fd < 0) break;
    if (const int failed = PunchHole(descriptor.fd, hole.offset, hole.size)) cause = failed;
  }
  if (cause == 0 && fsync(descriptor.fd) != 0) cause = errno;
  LOG_IF(WARNING, cause != 0 && cause != ENOENT && cause != EOPNOTSUPP)
      << "A hole could not be made in " << PathOf(file) << " (" << strerror(cause)
      << "): that space comes back when the whole file is dead. event=space-not-freed";
}

// The removal need not be durable: the next start removes the files that hold no values.
void Files::Remove(BlobFileId file) {
  std::unique_lock<std::mutex> lock(mutex_);
  existing_.erase(file);
  lock.unlock();
  freer_.Add([this, file] {
    const std::string path = PathOf(file);
    const int cause = unlink(path.c_str()) == 0 ? 0 : errno;
    LOG_IF(WARNING, cause != 0 && cause != ENOENT)
        << "The file " << path << " keeps its space until the next start (" << strerror(cause)
        << "). event=space-not-freed";
    Close(file);
    const Lock folder_lock(folder_mutex_);
    rmdir(FolderOf(file.collection_id).c_str());  // This fails unless the folder is empty.
  });
}

kv::DiskSpace Files::Space() const {
  constexpr uint64_t kUnknown = uint64_t{1} << 60;
  struct statvfs about = {};
  if (statvfs(parent_.c_str(), &about) != 0 || about.f_blocks == 0) return {kUnknown, kUnknown};
  return {uint64_t{about.f_bavail} * about.f_frsize, uint64_t{about.f_blocks} * about.f_frsize};
}

void Files::SetReserve(uint64_t bytes, uint64_t margin_bytes) {
  const uint64_t request = ++reserve_requests_;
  const auto resize = [this, request, bytes, margin_bytes] {
    const Lock lock(reserve_mutex_);
    if (request == reserve_requests_) ResizeReserve(bytes, margin_bytes);
  };
  if (bytes <= reserve_bytes_) return resize();
  freer_.Add(resize);
}

void Files::ResizeReserve(uint64_t bytes, uint64_t margin_bytes) {
  if (bytes > reserve_bytes_) {
    mkdir(folder_.c_str(), 0700);
    const Descriptor file(reserve_path_, O_RDWR | O_CREAT);
    if (fallocate(file.fd, 0, 0, static_cast<off_t>(bytes + margin_bytes)) != 0) {
      if (errno == EOPNOTSUPP) {
        LOG_FIRST_N(WARNING, 1) << "The file system of " << parent_
                                << " cannot reserve space, so deletions may fail on a full disk: "
                                   "use ext4 or XFS. event=file-system-lacking";
      }
      bytes = reserve_bytes_;
    }
  }
  const char* const path = reserve_path_.c_str();
  const bool is_there = bytes > 0 && truncate(path, static_cast<off_t>(bytes)) == 0;
  if (!is_there) unlink(path);
  reserve_bytes_ = is_there ? bytes : 0;
}

}  // namespace

std::shared_ptr<PosixBlobFiles> PosixBlobFiles::At(std::string folder, uint64_t queue_bytes) {
  return std::make_shared<Files>(std::move(folder), queue_bytes);
}

}  // namespace rasputin::server
