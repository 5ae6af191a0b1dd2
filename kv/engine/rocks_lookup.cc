// See rocks_lookup.h.

#include "kv/engine/rocks_lookup.h"

#include <rocksdb/options.h>
#include <rocksdb/slice.h>

#include <optional>
#include <string>
#include <utility>

#include "kv/engine/no_wait.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/row_ring.h"

namespace rasputin::kv {
namespace {

constexpr int kFillsAfterLargeRow = 16;
constexpr int kSingleBatches = 16;
// After this many refusals in a row, only one in this many lookups searches the tables.
constexpr unsigned kRefusalsPerSearch = 16;

}  // namespace

// Inserting a block costs more than it is likely to save. But RocksDB has one switch for blocks and
// partitions, and partitions that are not pinned must be cached.
rocksdb::ReadOptions RocksLookup::Options() const {
  rocksdb::ReadOptions options;
  const int fills = fills_left_.load(std::memory_order_relaxed);
  if (fills > 0) fills_left_.store(fills - 1, std::memory_order_relaxed);
  options.fill_cache = fills > 0 || !caches_->AllPinned();
  return options;
}

void RocksLookup::NoteFound(size_t row_bytes) const {
  if (row_bytes <= RowRing::kRowBytesMax) return;
  fills_left_.store(kFillsAfterLargeRow, std::memory_order_relaxed);
}

// A search that ends in a refusal costs the event loop nearly as much as one that finds the row.
bool RocksLookup::SkipsSearch() const {
  const unsigned refusals = refusals_.load(std::memory_order_relaxed);
  return refusals > kRefusalsPerSearch && refusals % kRefusalsPerSearch != 0;
}

void RocksLookup::NoteSearch(bool was_refused) const {
  const unsigned refusals = refusals_.load(std::memory_order_relaxed);
  if (was_refused || refusals != 0) {
    refusals_.store(was_refused ? refusals + 1 : 0, std::memory_order_relaxed);
  }
}

RowCache::Result RocksLookup::Get(absl::string_view key, const rocksdb::Snapshot* snapshot) const {
  if (NoWait::active() && SkipsSearch()) {
    NoteSearch(/*was_refused=*/true);
    NoWait::Refuse();
    return absl::UnavailableError(kNotInMemory);
  }
  rocksdb::ReadOptions options = Options();
  options.snapshot = snapshot;
  std::string value;
  rocksdb::Status status;
  for (int attempt = 0; attempt < kGlitchAttempts; ++attempt) {
    const ReadWatch watch;
    status = db_->Get(options, {key.data(), key.size()}, &value);
    ReadWatch::Report(status);
    if (NoWait::active()) NoteSearch(/*was_refused=*/!watch.failure().ok());
    if (watch.failure().ok()) break;
    status = ReadWatch::Judge(watch.failure());
    if (!IsGlitch(status)) break;
  }
  if (status.IsNotFound()) return std::optional<std::string>();
  if (!status.ok()) return ToReadStatus(status);
  NoteFound(key.size() + value.size());
  return std::optional<std::string>(std::move(value));
}

std::vector<RowCache::Result> RocksLookup::GetMany(
    const std::vector<absl::string_view>& keys) const {
  std::vector<RowCache::Result> rows;
  rows.reserve(keys.size());
  const int singles = single_batches_left_.load(std::memory_order_relaxed);
  if (NoWait::active() && (singles > 0 || SkipsSearch())) {
    if (singles > 0) single_batches_left_.store(singles - 1, std::memory_order_relaxed);
    for (const absl::string_view key : keys) rows.push_back(Get(key));
    return rows;
  }
  std::vector<rocksdb::Slice> slices;
  slices.reserve(keys.size());
  for (const absl::string_view key : keys) slices.emplace_back(key.data(), key.size());
  std::vector<rocksdb::PinnableSlice> values(keys.size());
  std::vector<rocksdb::Status> statuses(keys.size());
  const ReadWatch watch;
  db_->MultiGet(Options(), db_->DefaultColumnFamily(), keys.size(), slices.data(), values.data(),
                statuses.data());
  for (const rocksdb::Status& status : statuses) ReadWatch::Report(status);
  // The watch cannot tell which keys a failure has touched, so each is then looked up alone.
  const bool is_sound = watch.failure().ok();
  if (NoWait::active() && is_sound) NoteSearch(/*was_refused=*/false);
  if (!is_sound) single_batches_left_.store(kSingleBatches, std::memory_order_relaxed);
  for (size_t i = 0; i < keys.size(); ++i) {
    if (is_sound && statuses[i].ok()) {
      NoteFound(keys[i].size() + values[i].size());
      rows.emplace_back(std::optional<std::string>(values[i].ToString()));
    } else if (is_sound && statuses[i].IsNotFound()) {
      rows.emplace_back(std::optional<std::string>());
    } else {
      rows.push_back(Get(keys[i]));
    }
  }
  return rows;
}

}  // namespace rasputin::kv
