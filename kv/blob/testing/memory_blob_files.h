// Blob files in memory, with the faults of a disk, for the simulator and for tests.
//
// Nothing happens in the background: the owner calls WriteQueued and Sync when he likes. Holes and
// removals are durable at once, which is the worst case. The class is deterministic and not
// thread-safe.

#ifndef RASPUTIN_KV_BLOB_TESTING_MEMORY_BLOB_FILES_H_
#define RASPUTIN_KV_BLOB_TESTING_MEMORY_BLOB_FILES_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "kv/blob/append_queue.h"
#include "kv/blob/blob_files.h"

namespace rasputin::kv {

class MemoryBlobFiles final : public BlobFiles {
 public:
  absl::StatusOr<std::map<BlobFileId, uint64_t>> List() override;
  absl::Status Append(BlobFileId file, uint64_t offset, absl::string_view header,
                      absl::string_view payload) override;
  absl::Status Queue(BlobFileId file, uint64_t offset, absl::string_view header,
                     absl::string_view payload) override;
  uint64_t QueuedBytes() const override { return queue_ == nullptr ? 0 : queue_->waiting_bytes(); }
  absl::StatusOr<std::string> Read(const Extent& extent, Source source) override;
  bool IsLoading() const override { return false; }
  absl::Status Sync() override;
  uint64_t UnsyncedBytes() const override { return unsynced_bytes_; }
  void Punch(const Extent& extent) override;
  void Remove(BlobFileId file) override;
  bool IsFreeing() const override { return false; }
  DiskSpace Space() const override { return {free_bytes_, kTotalBytes}; }
  void SetReserve(uint64_t bytes, uint64_t margin_bytes) override;
  uint64_t ReserveBytes() const override { return reserve_bytes_; }

  // Loses what is queued, as the end of a process does, and has a queue of this size from now on.
  // At first there is none.
  void RenewQueue(uint64_t queue_bytes, uint64_t block_bytes);
  // Writes the oldest run of queued appends.
  void WriteQueued();
  // Loses or tears some of the unsynced appends, as `seed` decides. The others leave the cache.
  void LosePower(uint64_t seed);
  // Flips a bit of the byte at `offset`. Returns false if there is no such byte.
  bool FlipBit(BlobFileId file, uint64_t offset);
  // Other programs take or return space, so that this much is free.
  void SetFreeBytes(uint64_t bytes) { free_bytes_ = bytes; }
  // Lists the appended values that still take space.
  std::vector<Extent> Values() const;
  uint64_t reads() const { return reads_; }
  uint64_t reads_of_nothing() const { return reads_of_nothing_; }
  // Returns the bytes as they were before any FlipBit, or "" if they are not there.
  absl::string_view Unflipped(const Extent& extent);
  bool IsFlipped(const Extent& extent);

  static constexpr uint64_t kTotalBytes = uint64_t{1} << 40;

 private:
  struct Written {
    std::string bytes;
    std::string flipped;  // Unless it is empty, reads get this.
    bool cached = true;
    bool queued = false;  // It takes space, but only checkers see its bytes here.
  };
  using File = std::map<uint64_t, Written>;  // The key is the offset of an append.

  // Returns the append that covers the extent, and where in it the extent begins.
  std::pair<Written*, uint64_t> Find(const Extent& extent);
  absl::Status WriteRun(absl::Span<const Extent> run, absl::string_view blocks);

  std::string ring_;
  uint64_t block_bytes_ = 1;
  std::unique_ptr<AppendQueue> queue_;
  std::map<BlobFileId, File> files_;
  std::vector<Extent> unsynced_;
  uint64_t unsynced_bytes_ = 0;
  uint64_t free_bytes_ = kTotalBytes;
  uint64_t reserve_bytes_ = 0;
  uint64_t reads_ = 0;
  uint64_t reads_of_nothing_ = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_TESTING_MEMORY_BLOB_FILES_H_
