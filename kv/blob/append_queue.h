// Holds appends to blob files in a ring buffer until another thread has written them [C-41].
//
// A written append stays readable until its room is needed, because it may have bypassed the page
// cache. The class has no thread and knows no disk: its owner decides when to write, and must have
// taken the space of an append before. Only one thread may push. All else is thread-safe.

#ifndef RASPUTIN_KV_BLOB_APPEND_QUEUE_H_
#define RASPUTIN_KV_BLOB_APPEND_QUEUE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "kv/blob/blob_files.h"

namespace rasputin::kv {

class AppendQueue {
 public:
  // Writes a *run* of appends that follow each other in one file. `blocks` belongs at the offset of
  // the first, and has each of them padded with zeros to whole blocks. Calls never overlap.
  using Write = std::function<absl::Status(absl::Span<const Extent> run, absl::string_view blocks)>;

  // `ring` must outlive the object. Each append lies in it at a multiple of `block_bytes`.
  AppendQueue(absl::Span<char> ring, uint64_t block_bytes, Write write);

  uint64_t Padded(uint64_t size) const {
    return (size + block_bytes_ - 1) / block_bytes_ * block_bytes_;
  }
  bool Fits(uint64_t size) const { return Padded(size) <= ring_.size(); }
  // Copies an append, which must fit. If the ring has no room, it first writes earlier ones.
  absl::Status Push(BlobFileId file, uint64_t offset, absl::string_view header,
                    absl::string_view payload);

  // Writes the oldest run that waits, if there is one. The first error is final: its run stays
  // readable, and all later writes return the same error.
  absl::Status WriteNext();
  // Returns when all appends that were pushed before the call are written.
  absl::Status WriteAll();
  // Counts the bytes that are still to be written. It is 0 after an error.
  uint64_t waiting_bytes() const { return waiting_bytes_; }

  // Returns nullopt if the bytes must be read from the file. With Source::kDisk, that holds for all
  // that are written.
  std::optional<std::string> Read(const Extent& extent, BlobFiles::Source source) const;
  // Has the written appends of the file read from there.
  void Forget(BlobFileId file);

 private:
  struct Item {
    Extent extent;
    uint64_t position = 0;  // It only grows. The place in the ring is its remainder.
  };
  using Name = std::pair<uint64_t, uint64_t>;  // The number of the file, and the offset.

  // Returns false if an append that is not written lies in the way.
  bool MakeRoom(uint64_t end_position);
  // Writes the oldest run that waits, unless it begins at `position` or later. Returns whether it
  // has written one.
  bool WriteRunBefore(uint64_t position, absl::Status* status);
  bool IsWritten(uint64_t position) const { return position < written_position_; }
  char* At(uint64_t position) const { return ring_.data() + position % ring_.size(); }

  const absl::Span<char> ring_;
  const uint64_t block_bytes_;
  const Write write_;
  std::atomic<uint64_t> waiting_bytes_{0};
  std::atomic<uint64_t> pushed_position_{0};  // The last append ends here.

  std::mutex write_mutex_;    // It is held during a write.
  mutable std::mutex mutex_;  // It guards the fields below, and is taken after the other.
  std::deque<Item> items_;    // The oldest is first.
  size_t written_items_ = 0;
  uint64_t written_position_ = 0;
  std::map<Name, Item> readable_;
  absl::Status failure_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_APPEND_QUEUE_H_
