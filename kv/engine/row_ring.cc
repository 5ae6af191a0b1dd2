// See row_ring.h.

#include "kv/engine/row_ring.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

namespace rasputin::kv {
namespace {

size_t PackedBytes(size_t key_and_value_bytes) {
  constexpr size_t kUnit = alignof(RowRing::Row);
  return sizeof(RowRing::Row) + (key_and_value_bytes + kUnit - 1) / kUnit * kUnit;
}

size_t PackedBytes(const RowRing::Row& row) {
  return PackedBytes(size_t{row.key_bytes} + row.value_bytes);
}

}  // namespace

RowRing::Row* RowRing::Find(const HashedKey& key) const {
  const auto found = rows_.find(key);
  return found == rows_.end() ? nullptr : found->row;
}

void RowRing::Put(const HashedKey& key, std::optional<absl::string_view> value, uint32_t epoch) {
  const absl::string_view bytes = value.value_or("");
  Row* row = Find(key);
  if (row == nullptr || row->value_bytes != bytes.size()) {
    const bool is_used = row != nullptr && row->is_used;
    if (row != nullptr) Erase(row);
    const size_t size = key.bytes.size() + bytes.size();
    if (size > kRowBytesMax) return;
    row = new (Allocate(PackedBytes(size))) Row{};
    row->key_bytes = static_cast<uint32_t>(key.bytes.size());
    row->value_bytes = static_cast<uint32_t>(bytes.size());
    row->is_used = is_used;
    std::copy(key.bytes.begin(), key.bytes.end(), reinterpret_cast<char*>(row + 1));
    rows_.insert(Slot{row});
  }
  row->epoch = epoch;
  row->is_missing = !value.has_value();
  std::copy(bytes.begin(), bytes.end(), reinterpret_cast<char*>(row + 1) + row->key_bytes);
  Trim();  // The hash table may have grown.
}

void RowRing::Erase(Row* row) {
  rows_.erase(Slot{row});
  row->is_erased = true;
  erased_bytes_ += PackedBytes(*row);
}

void RowRing::SetLimit(uint64_t bytes_max) {
  bytes_max_ = bytes_max;
  Trim();
}

uint64_t RowRing::size_bytes() const {
  return segments_.size() * (kSegmentBytes + sizeof(Segment)) +
         rows_.capacity() * (sizeof(Slot) + 1);
}

void* RowRing::Allocate(size_t bytes) {
  while (segments_.empty() || segments_.back().filled + bytes > kSegmentBytes) {
    // A few rows whose sizes keep changing must not make the ring grow to its limit.
    const bool is_sparse = erased_bytes_ > segments_.size() * kSegmentBytes / 2;
    if (segments_.empty() || !(is_sparse || IsFull())) {
      segments_.push_back({std::unique_ptr<char[]>(new char[kSegmentBytes]), 0});
    } else {
      segments_.push_back(TakeOldest(is_sparse ? Keep::kAll : Keep::kUsed));
    }
  }
  Segment& newest = segments_.back();
  return newest.bytes.get() + std::exchange(newest.filled, newest.filled + bytes);
}

RowRing::Segment RowRing::TakeOldest(Keep keep) {
  Segment segment = std::move(segments_.front());
  segments_.pop_front();
  char* const begin = segment.bytes.get();
  const char* const end = begin + std::exchange(segment.filled, 0);
  for (char* next = begin; next < end;) {
    Row* const row = reinterpret_cast<Row*>(next);
    const size_t bytes = PackedBytes(*row);
    next += bytes;
    if (row->is_erased) {
      erased_bytes_ -= bytes;
    } else if (keep == Keep::kNone || (keep == Keep::kUsed && !row->is_used)) {
      rows_.erase(Slot{row});
    } else {
      if (keep == Keep::kUsed) row->is_used = false;
      Row* const moved = reinterpret_cast<Row*>(begin + segment.filled);
      segment.filled += bytes;
      if (moved == row) continue;
      rows_.find(Slot{row})->row = moved;
      std::memmove(moved, row, bytes);
    }
  }
  return segment;
}

void RowRing::Trim() {
  while (size_bytes() > bytes_max_ && !segments_.empty()) {
    TakeOldest(Keep::kNone);
    if (segments_.empty()) rows_.rehash(0);  // This frees the empty table.
  }
}

}  // namespace rasputin::kv
