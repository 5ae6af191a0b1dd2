// The keys of a memtable, in a hash table for lookups and in a skip list for scans.
//
// Only a new key pays for a search of the skip list. Keys are never removed. One thread at a time
// may add keys, while any others read without a lock.

#ifndef RASPUTIN_KV_ENGINE_ROW_INDEX_H_
#define RASPUTIN_KV_ENGINE_ROW_INDEX_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/hash/hash.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "kv/engine/row_arena.h"

namespace rasputin::kv {

// A key with its hash, which is computed once for all tables that a lookup visits.
struct HashedKey {
  explicit HashedKey(absl::string_view key) : bytes(key), hash(absl::HashOf(key)) {}

  absl::string_view bytes;
  uint64_t hash;
};

struct RowVersion;  // The memtable defines it.

class RowIndex {
 public:
  // In memory, a row is followed by one link for each of its levels, and then by its key.
  class Row {
   public:
    absl::string_view key() const {
      return {reinterpret_cast<const char*>(links() + levels_), key_bytes_};
    }
    Row* next(int level = 0) const { return links()[level].load(std::memory_order_acquire); }

    std::atomic<RowVersion*> newest{nullptr};

   private:
    friend class RowIndex;
    std::atomic<Row*>* links() const {
      return reinterpret_cast<std::atomic<Row*>*>(const_cast<Row*>(this) + 1);
    }

    Row* next_in_bucket_ = nullptr;
    uint32_t key_bytes_ = 0;
    int levels_ = 0;
  };

  static constexpr size_t kGroupKeysMax = 32;
  using Group = std::array<Row*, kGroupKeysMax>;

  // The hash table never grows, so lookups slow down beyond a few times `rows_expected`.
  explicit RowIndex(size_t rows_expected);

  Row* Find(const HashedKey& key) const;  // Returns null if the key is missing.
  // Returns the row of each of at most kGroupKeysMax keys, which may repeat. Missing rows are
  // added. The keys' waits for memory overlap.
  Group FindOrAdd(absl::Span<const HashedKey> keys);
  // Returns the first row at or after `key`, or null.
  const Row* Seek(absl::string_view key) const;
  // Estimates the sum of `weight` over the rows of [begin, end) from a few hundred of them at most.
  // An empty `end` is unbounded.
  uint64_t EstimateSum(absl::string_view begin, absl::string_view end,
                       absl::FunctionRef<uint64_t(const Row&)> weight) const;
  // Only the adding thread may call this.
  size_t size_bytes() const { return arena_.size_bytes() + buckets_.size() * sizeof(buckets_[0]); }

 private:
  // Each level of the skip list has a quarter of the rows of the level below.
  static constexpr int kLevels = 11;
  using Path = std::array<Row*, kLevels>;  // It holds a row before some key on each level.
  class Search;

  size_t BucketOf(const HashedKey& key) const { return key.hash & (buckets_.size() - 1); }
  Row* NewRow(absl::string_view key, int levels);
  // Starts to load the memory that Find and a change of the row will need for these keys.
  void Prefetch(absl::Span<const HashedKey> keys) const;
  // The key must be missing. Rows may have been added behind those of `before`.
  Row* Add(const HashedKey& key, const Path& before);
  // Returns the last row before `key` on each level.
  Path RowsBefore(absl::string_view key) const;

  std::vector<std::atomic<Row*>> buckets_;  // Their number is a power of two.
  RowArena arena_;
  Row* const head_;  // It stands before all keys.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROW_INDEX_H_
