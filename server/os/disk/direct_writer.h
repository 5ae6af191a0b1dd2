// Writes large values to their blob files in the thread `bulk-write`, with O_DIRECT [C-41].
//
// A file *streams* from a large value on, until it has had none for a moment. Meanwhile all its
// appends are queued, and it has space allocated ahead, so that none of them can find the disk
// full. The class neither creates nor syncs files. One thread may append; all else is thread-safe.

#ifndef RASPUTIN_SERVER_OS_DISK_DIRECT_WRITER_H_
#define RASPUTIN_SERVER_OS_DISK_DIRECT_WRITER_H_

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "kv/blob/append_queue.h"
#include "kv/blob/blob_files.h"
#include "server/os/disk/descriptor.h"

namespace rasputin::server {

class DirectWriter {
 public:
  // A smaller write costs little in the page cache, and its own trip to the disk would cost more.
  static constexpr uint64_t kBytesMin = 256 << 10;
  // No file begins to stream while less than this is free, so that the space ahead fills no disk.
  static constexpr uint64_t kFreeBytesMin = uint64_t{2} << 30;

  struct File {
    kv::BlobFileId id;
    std::string path;
    SharedDescriptor descriptor;
  };
  // Follows each write, in any thread. `cause` is 0 or an errno. An error ends all writing.
  using Written = std::function<absl::Status(const File&, const kv::Extent&, int cause)>;

  // With `queue_bytes` of 0, no file ever streams. The memory is taken as it is used.
  DirectWriter(uint64_t queue_bytes, Written written);
  // Drops the appends that still wait.
  ~DirectWriter();

  // Queues the append if its file streams, or if it is large and `may_begin`. If it returns false,
  // the file does not stream, and the caller writes the bytes. An error is one of `written`.
  absl::StatusOr<bool> Append(const File& file, uint64_t offset, absl::string_view header,
                              absl::string_view payload, bool may_begin);
  kv::AppendQueue& queue() { return queue_; }
  const kv::AppendQueue& queue() const { return queue_; }

 private:
  using Clock = std::chrono::steady_clock;
  // The three numbers are offsets in the file.
  struct Stream {
    File file;
    SharedDescriptor direct;
    uint64_t written = 0;
    uint64_t queued = 0;
    uint64_t allocated = 0;
    Clock::time_point ends_at{};
  };
  using Streams = std::map<kv::BlobFileId, Stream>;
  struct Unmap {
    uint64_t bytes;
    void operator()(char* memory) const;
  };
  using Lock = std::unique_lock<std::mutex>;

  // Returns null if the file cannot stream. Both need the lock, and may release it for a while.
  Stream* Begin(const File& file, uint64_t offset, Lock* lock);
  void End(Streams::iterator stream, Lock* lock);
  // Makes sure of the space up to `end`. Call it without the lock, while the stream is in use.
  bool Allocate(Stream* stream, uint64_t end);
  absl::Status Write(absl::Span<const kv::Extent> run, absl::string_view blocks);
  void Run();

  const Written written_;
  const std::unique_ptr<char, Unmap> memory_;
  kv::AppendQueue queue_;

  std::mutex mutex_;  // It guards the fields below, and is not held while the queue writes.
  std::condition_variable changed_;
  Streams streams_;
  Streams ending_;           // These files are being cut to their length.
  bool is_refused_ = false;  // The file system cannot do what streams need.
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_DISK_DIRECT_WRITER_H_
