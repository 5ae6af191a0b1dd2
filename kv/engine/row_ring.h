// Packs cached rows into a queue of equal segments of memory, and finds them by a hash table.
//
// Rows are appended to the newest segment. For room, the oldest segment keeps only the rows that
// were used since its last turn, and becomes the newest (the CLOCK policy). A row costs about 25
// bytes beyond its own, and rows of mixed sizes cannot fragment the heap. Not thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROW_RING_H_
#define RASPUTIN_KV_ENGINE_ROW_RING_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/string_view.h"
#include "kv/engine/row_index.h"

namespace rasputin::kv {

class RowRing {
 public:
  // This limits a key together with its value. A larger row has a block of its own in its table, so
  // the block cache serves it without waste.
  static constexpr size_t kRowBytesMax = 8 << 10;

  // In memory, a row is followed by its key and its value.
  struct Row {
    absl::string_view key() const { return {reinterpret_cast<const char*>(this + 1), key_bytes}; }
    std::optional<absl::string_view> value() const {
      if (is_missing) return std::nullopt;
      return absl::string_view(key().data() + key_bytes, value_bytes);
    }

    uint32_t epoch;  // It is the owner's to use.
    uint32_t key_bytes : 14;
    uint32_t value_bytes : 14;
    uint32_t is_missing : 1;
    uint32_t is_used : 1;  // The owner sets it, and the row is then spared once.
    uint32_t is_erased : 1;
  };

  // Returns null if the key is not there. The row stays in place until a Put or a SetLimit.
  Row* Find(const HashedKey& key) const;
  // Adds or replaces the row, which may evict others. A row that is too large is only erased.
  void Put(const HashedKey& key, std::optional<absl::string_view> value, uint32_t epoch);
  void Erase(Row* row);

  void SetLimit(uint64_t bytes_max);
  uint64_t size_bytes() const;  // Counts the segments and the hash table.
  bool IsHalfFull() const { return size_bytes() + kSegmentBytes > bytes_max_ / 2; }
  bool IsFull() const { return size_bytes() + kSegmentBytes > bytes_max_; }

 private:
  static constexpr size_t kSegmentBytes = 32 << 10;

  struct Segment {
    std::unique_ptr<char[]> bytes;
    size_t filled = 0;
  };
  struct Slot {
    mutable Row* row;  // It follows a row that moves.
  };
  struct ByKey {
    using is_transparent = void;
    size_t operator()(const HashedKey& key) const { return key.hash; }
    size_t operator()(Slot slot) const { return HashedKey(slot.row->key()).hash; }
    bool operator()(Slot slot, const HashedKey& key) const { return slot.row->key() == key.bytes; }
    bool operator()(Slot a, Slot b) const { return a.row == b.row; }
  };
  enum class Keep : uint8_t { kNone, kUsed, kAll };

  void* Allocate(size_t bytes);
  // Takes the oldest segment out of the queue, with the rows that it keeps moved to its front.
  Segment TakeOldest(Keep keep);
  void Trim();

  uint64_t bytes_max_ = 0;
  uint64_t erased_bytes_ = 0;  // Erased rows take this much of the segments.
  absl::flat_hash_set<Slot, ByKey, ByKey> rows_;
  std::deque<Segment> segments_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROW_RING_H_
