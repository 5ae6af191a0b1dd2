// See direct_writer.h.
//
// A direct write holds a lock of its file that other writes and allocations need. That is why small
// appends are queued too, and why the thread that writes also allocates.

#include "server/os/disk/direct_writer.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace rasputin::server {
namespace {

constexpr uint64_t kStreamBlockBytes = 4096;
// A disk takes one huge page faster than its 512 small ones, which lie anywhere.
constexpr uint64_t kHugePageBytes = 2 << 20;
// A stream has between one and two such steps of space ahead of what is written.
constexpr uint64_t kAllocationStepBytes = 12 << 20;
constexpr size_t kStreamsMax = 16;
constexpr std::chrono::milliseconds kStreamPause{250};

// Returns null if there is no memory. The result has room to begin the ring at a huge page.
char* MapRing(uint64_t queue_bytes) {
  if (queue_bytes == 0) return nullptr;
  const uint64_t bytes = queue_bytes + kHugePageBytes;
  void* memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return nullptr;
  madvise(memory, bytes, MADV_HUGEPAGE);
  // Copy on write after a fork could part the bytes from the pages that the disk reads.
  madvise(memory, bytes, MADV_DONTFORK);
  return static_cast<char*>(memory);
}

absl::Span<char> RingIn(char* memory, uint64_t queue_bytes) {
  if (memory == nullptr) return {};
  return {memory + -reinterpret_cast<uintptr_t>(memory) % kHugePageBytes,
          queue_bytes - queue_bytes % kStreamBlockBytes};
}

bool HasAmpleSpace(int fd) {
  struct statvfs about = {};
  return fstatvfs(fd, &about) == 0 &&
         uint64_t{about.f_bavail} * about.f_frsize >= DirectWriter::kFreeBytesMin;
}

}  // namespace

void DirectWriter::Unmap::operator()(char* memory) const { munmap(memory, bytes); }

DirectWriter::DirectWriter(uint64_t queue_bytes, Written written)
    : written_(std::move(written)),
      memory_(MapRing(queue_bytes), Unmap{queue_bytes + kHugePageBytes}),
      queue_(RingIn(memory_.get(), queue_bytes), kStreamBlockBytes,
             [this](absl::Span<const kv::Extent> run, absl::string_view blocks) {
               return Write(run, blocks);
             }) {}

DirectWriter::~DirectWriter() {
  Lock lock(mutex_);
  stopping_ = true;
  lock.unlock();
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
  lock.lock();
  while (!streams_.empty()) End(streams_.begin(), &lock);
}

absl::StatusOr<bool> DirectWriter::Append(const File& file, uint64_t offset,
                                          absl::string_view header, absl::string_view payload,
                                          bool may_begin) {
  const uint64_t size = header.size() + payload.size();
  const uint64_t end = offset + queue_.Padded(size);
  const bool fits = queue_.Fits(size) && offset % kStreamBlockBytes == 0;
  const bool is_large = may_begin && fits && size >= kBytesMin;
  Lock lock(mutex_);
  changed_.wait(lock, [&] { return ending_.count(file.id) == 0; });
  const auto known = streams_.find(file.id);
  Stream* stream = known == streams_.end() ? nullptr : &known->second;
  if (stream == nullptr && is_large) stream = Begin(file, offset, &lock);
  if (stream == nullptr) return false;
  if (is_large) stream->ends_at = Clock::now() + kStreamPause;
  stream->queued = end;  // From here on, the thread does not end the stream.
  const bool has_space = end <= stream->allocated;
  lock.unlock();

  if (fits && (has_space || Allocate(stream, end))) {
    if (absl::Status status = queue_.Push(file.id, offset, header, payload); !status.ok()) {
      return status;
    }
    lock.lock();  // The thread either sees the append or is waiting.
    changed_.notify_all();
    return true;
  }
  if (absl::Status status = queue_.WriteAll(); !status.ok()) return status;
  lock.lock();
  End(streams_.find(file.id), &lock);
  return false;
}

DirectWriter::Stream* DirectWriter::Begin(const File& file, uint64_t offset, Lock* lock) {
  if (is_refused_ || streams_.size() >= kStreamsMax) return nullptr;
  lock->unlock();
  SharedDescriptor direct;
  if (HasAmpleSpace(file.descriptor->fd)) {
    direct = std::make_shared<const Descriptor>(file.path, O_WRONLY | O_DIRECT);
  }
  lock->lock();
  if (direct != nullptr && direct->cause == EINVAL) is_refused_ = true;
  if (direct == nullptr || direct->fd < 0) return nullptr;
  if (!thread_.joinable()) thread_ = std::thread([this] { Run(); });
  return &(streams_[file.id] = {file, std::move(direct), offset, offset, offset});
}

void DirectWriter::End(Streams::iterator stream, Lock* lock) {
  const auto ending = ending_.insert(streams_.extract(stream)).position;
  lock->unlock();
  Stream& ended = ending->second;
  if (ftruncate(ended.direct->fd, static_cast<off_t>(ended.written)) != 0) {
    const int cause = errno;
    LOG(WARNING) << "The unused end of " << ended.file.path
                 << " keeps its space until the next start (" << strerror(cause)
                 << "). event=space-not-freed";
  }
  ended.direct = ended.file.descriptor = nullptr;  // Closing a removed file may take long.
  lock->lock();
  ending_.erase(ending);
  changed_.notify_all();
}

// The file's length covers the space, so that a start after a crash finds and frees it.
bool DirectWriter::Allocate(Stream* stream, uint64_t end) {
  Lock lock(mutex_);
  const uint64_t from = stream->allocated;
  if (end <= from) return true;
  lock.unlock();
  const int fd = stream->direct->fd;
  if (!HasAmpleSpace(fd)) return false;
  end += kAllocationStepBytes;
  const int cause =
      fallocate(fd, 0, static_cast<off_t>(from), static_cast<off_t>(end - from)) == 0 ? 0 : errno;
  lock.lock();
  if (cause == EOPNOTSUPP) is_refused_ = true;
  if (cause == 0) stream->allocated = std::max(stream->allocated, end);
  return cause == 0;
}

absl::Status DirectWriter::Write(absl::Span<const kv::Extent> run, absl::string_view blocks) {
  const kv::Extent extent = {run.front().file, run.front().offset, blocks.size()};
  Lock lock(mutex_);
  Stream& stream = streams_.at(extent.file);
  lock.unlock();
  Allocate(&stream, extent.end() + kAllocationStepBytes);  // Append meets a failure again.
  // EINVAL also comes from a disk that needs a larger alignment.
  int cause = blocks.size() >= kBytesMin ? stream.direct->Write(extent.offset, blocks) : EINVAL;
  if (cause == EINVAL) cause = stream.file.descriptor->Write(extent.offset, blocks);
  absl::Status status = written_(stream.file, extent, cause);
  lock.lock();
  if (status.ok()) stream.written = extent.end();
  return status;
}

void DirectWriter::Run() {
  pthread_setname_np(pthread_self(), "bulk-write");
  Lock lock(mutex_);
  while (!stopping_) {
    const auto idle = std::find_if(streams_.begin(), streams_.end(), [](const auto& stream) {
      return stream.second.written == stream.second.queued && Clock::now() >= stream.second.ends_at;
    });
    if (idle != streams_.end()) {
      End(idle, &lock);
    } else if (queue_.waiting_bytes() > 0) {
      lock.unlock();
      queue_.WriteNext().IgnoreError();  // The next append and the next sync report it.
      lock.lock();
    } else if (streams_.empty()) {
      changed_.wait(lock);
    } else {
      changed_.wait_for(lock, kStreamPause);
    }
  }
}

}  // namespace rasputin::server
