// See rocks_row_cache.h.

#include "kv/engine/rocks_row_cache.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::kv {
namespace {

// A larger row has a block of its own, so the block cache serves it without waste.
constexpr uint64_t kRowBytesMax = 8 << 10;
// This is a row's share of the hash table and the queue, and what the allocator rounds up.
constexpr uint64_t kRowOverheadBytes = 112;
constexpr uint64_t kClaimBytes = 16 << 10;

}  // namespace

void RowCache::Change::Update(const HashedKey& key, std::optional<absl::string_view> value) {
  Shard& shard = cache_->ShardOf(key);
  const std::lock_guard<std::mutex> lock(shard.mutex);
  if (shard.Find(key) != nullptr) cache_->Store(key, value, &shard);
}

void RowCache::Change::Forget(const DeletedSpans& spans) {
  if (spans.spans().empty()) return;
  for (Shard& shard : cache_->shards_) {
    const std::lock_guard<std::mutex> lock(shard.mutex);
    for (auto& [hash, row] : shard.rows) {  // Rows are independent, so any order will do.
      if (spans.Find(row.key()) != nullptr) row.state = Row::State::kForgotten;
    }
  }
}

RowCache::RowCache(uint64_t bytes_max, std::function<void(uint64_t)> on_growth)
    : shard_bytes_max_(bytes_max / kShards), on_growth_(std::move(on_growth)) {}

RowCache::Row* RowCache::Shard::Find(const HashedKey& key) {
  const auto found = rows.find(key.hash);
  if (found == rows.end()) return nullptr;
  Row& row = found->second;
  return row.state != Row::State::kForgotten && row.key() == key.bytes ? &row : nullptr;
}

RowCache::Result RowCache::Get(const HashedKey& key, absl::FunctionRef<Result()> look_up) {
  Shard& shard = ShardOf(key);
  std::unique_lock<std::mutex> lock(shard.mutex);
  if (Row* const row = shard.Find(key)) {
    if (!row->used) row->used = true;  // A needless store would take the line from other cores.
    if (row->state == Row::State::kMissing) return std::optional<std::string>();
    return std::optional<std::string>(std::in_place, row->bytes, row->key_bytes);
  }
  lock.unlock();
  const uint64_t generation = generation_;
  Result result = look_up();
  lock.lock();
  if (result.ok() && generation % 2 == 0 && generation == generation_) Store(key, *result, &shard);
  return result;
}

void RowCache::Store(const HashedKey& key, std::optional<absl::string_view> value, Shard* shard) {
  if (key.bytes.size() + value.value_or("").size() > kRowBytesMax) {
    if (Row* const row = shard->Find(key)) row->state = Row::State::kForgotten;
    return;
  }
  const auto [place, is_new] = shard->rows.try_emplace(key.hash);
  if (is_new) {
    shard->queue.push_back(key.hash);
    shard->bytes += kRowOverheadBytes;
  }
  Row& row = place->second;
  shard->bytes -= row.bytes.size();
  absl::StrCat(key.bytes, value.value_or("")).swap(row.bytes);  // This frees the old bytes.
  shard->bytes += row.bytes.size();
  row.key_bytes = static_cast<uint32_t>(key.bytes.size());
  row.state = value.has_value() ? Row::State::kFound : Row::State::kMissing;
  MakeRoom(shard);
}

void RowCache::MakeRoom(Shard* shard) {
  if (shard->bytes > shard->claimed_bytes && shard->claimed_bytes < shard_bytes_max_) {
    const uint64_t step = std::min(kClaimBytes, shard_bytes_max_ - shard->claimed_bytes);
    shard->claimed_bytes += step;
    const std::lock_guard<std::mutex> lock(growth_mutex_);
    claimed_bytes_ += step;
    on_growth_(claimed_bytes_);
  }
  while (shard->bytes > shard->claimed_bytes) {
    const auto oldest = shard->rows.find(shard->queue.front());
    shard->queue.pop_front();
    if (std::exchange(oldest->second.used, false)) {
      shard->queue.push_back(oldest->first);
    } else {
      shard->bytes -= oldest->second.bytes.size() + kRowOverheadBytes;
      shard->rows.erase(oldest);
    }
  }
}

}  // namespace rasputin::kv
