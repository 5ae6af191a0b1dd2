// See row_index.h.

#include "kv/engine/row_index.h"

#include <algorithm>
#include <new>

namespace rasputin::kv {
namespace {

// An estimate from this many rows is typically off by a tenth.
constexpr uint64_t kSampleRowsMin = 64;

size_t PowerOfTwoFrom(size_t least) {
  size_t power = 1;
  while (power < least) power *= 2;
  return power;
}

}  // namespace

RowIndex::RowIndex(size_t rows_expected)
    : buckets_(PowerOfTwoFrom(rows_expected)), head_(NewRow("", kLevels)) {}

RowIndex::Row* RowIndex::NewRow(absl::string_view key, int levels) {
  const size_t links_bytes = static_cast<size_t>(levels) * sizeof(std::atomic<Row*>);
  Row* const row = new (arena_.Allocate(sizeof(Row) + links_bytes + key.size())) Row;
  row->key_bytes_ = static_cast<uint32_t>(key.size());
  row->levels_ = levels;
  for (int level = 0; level < levels; ++level)
    new (row->links() + level) std::atomic<Row*>(nullptr);
  std::copy(key.begin(), key.end(), reinterpret_cast<char*>(row->links() + levels));
  return row;
}

RowIndex::Row* RowIndex::Find(const HashedKey& key) const {
  Row* row = buckets_[BucketOf(key)].load(std::memory_order_acquire);
  while (row != nullptr && row->key() != key.bytes) row = row->next_in_bucket_;
  return row;
}

RowIndex::Row* RowIndex::Add(const HashedKey& key) {
  int levels = 1;
  for (uint64_t bits = key.hash >> 40; levels < kLevels && bits % 4 == 0; bits /= 4) ++levels;
  Row* const row = NewRow(key.bytes, levels);
  const std::array<Row*, kLevels> before = RowsBefore(key.bytes);
  // Lower levels come first, so that a reader who meets the row can descend from it.
  for (int level = 0; level < levels; ++level) {
    row->links()[level].store(before[level]->next(level), std::memory_order_relaxed);
    before[level]->links()[level].store(row, std::memory_order_release);
  }
  std::atomic<Row*>& bucket = buckets_[BucketOf(key)];
  row->next_in_bucket_ = bucket.load(std::memory_order_relaxed);
  bucket.store(row, std::memory_order_release);
  return row;
}

std::array<RowIndex::Row*, RowIndex::kLevels> RowIndex::RowsBefore(absl::string_view key) const {
  std::array<Row*, kLevels> before;
  Row* row = head_;
  const Row* too_far = nullptr;  // This row ended the search on the level above.
  for (int level = kLevels - 1; level >= 0; --level) {
    Row* next = row->next(level);
    for (; next != nullptr && next != too_far && next->key() < key; next = row->next(level)) {
      row = next;
      if (level > 0) __builtin_prefetch(row->next(level - 1));
    }
    too_far = next;
    before[level] = row;
  }
  return before;
}

const RowIndex::Row* RowIndex::Seek(absl::string_view key) const {
  const Row* row = RowsBefore(key)[0]->next();
  // Another thread may have added lower keys since the search.
  while (row != nullptr && row->key() < key) row = row->next();
  return row;
}

// The rows of each level are a sample of all rows. The highest level that has enough of them is
// used.
uint64_t RowIndex::EstimateSum(absl::string_view begin, absl::string_view end,
                               absl::FunctionRef<uint64_t(const Row&)> weight) const {
  const std::array<Row*, kLevels> before = RowsBefore(begin);
  for (int level = kLevels - 1;; --level) {
    uint64_t rows = 0;
    uint64_t sum = 0;
    for (const Row* row = before[level]->next(level);
         row != nullptr && (end.empty() || row->key() < end); row = row->next(level)) {
      ++rows;
      sum += weight(*row);
    }
    if (rows >= kSampleRowsMin || level == 0) return sum << (2 * level);
  }
}

// Each pass loads what the next one reads, so the cache misses of different keys overlap.
void RowIndex::Prefetch(const std::vector<HashedKey>& keys) const {
  for (const HashedKey& key : keys) {
    __builtin_prefetch(buckets_[BucketOf(key)].load(std::memory_order_acquire));
  }
  for (const HashedKey& key : keys) {
    const Row* const row = buckets_[BucketOf(key)].load(std::memory_order_acquire);
    if (row == nullptr) continue;
    __builtin_prefetch(row->key().data() + row->key().size());
    __builtin_prefetch(row->next_in_bucket_);
    __builtin_prefetch(row->newest.load(std::memory_order_relaxed));
  }
}

}  // namespace rasputin::kv
