// See rocks_iterator.h.

#include "kv/engine/rocks_iterator.h"

#include <glog/logging.h>
#include <rocksdb/options.h>
#include <rocksdb/perf_context.h>

#include <algorithm>

#include "kv/engine/one_pass.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/rocks_version.h"

namespace rasputin::kv {
namespace {

// RocksDB steps over several versions of one key before it seeks past them. The limit must exceed
// that number, or a resumed iterator could pause at the same key forever.
constexpr uint64_t kPassesMin = 64;

absl::string_view ToView(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

// Returns how many entries the iterators of this thread have stepped over.
uint64_t PassedSoFar() {
  // Asking the shared library for it would take a twentieth of a scan's time.
  thread_local const rocksdb::PerfContext& counted = *rocksdb::get_perf_context();
  return counted.internal_key_skipped_count + counted.internal_delete_skipped_count +
         counted.internal_recent_skipped_count;
}

}  // namespace

RocksIterator::RocksIterator(rocksdb::DB* db, absl::string_view begin, absl::string_view end,
                             uint64_t passes_max, bool fill_cache,
                             const rocksdb::Snapshot* snapshot)
    : begin_(begin), end_(end), begin_slice_(begin_), end_slice_(end_) {
  rocksdb::ReadOptions options;
  options.fill_cache = fill_cache;
  options.snapshot = snapshot;
  if (passes_max > 0) options.max_skippable_internal_keys = std::max(passes_max, kPassesMin);
  if (!begin_.empty()) options.iterate_lower_bound = &begin_slice_;
  if (!end_.empty()) options.iterate_upper_bound = &end_slice_;
  if (OnePass::active()) options.fill_cache = false;
  // RocksDB 7 frees memory twice if it cannot open a level-0 table while an earlier table holds
  // range deletions. An iterator that ignores range deletions is safe. Such an iterator therefore
  // opens the tables first, and keeps them open until the real iterator has them.
  const ReadWatch watch;
  std::unique_ptr<rocksdb::Iterator> opener;
  if constexpr (kIsRocksDb7) {
    options.ignore_range_deletions = true;
    opener.reset(db->NewIterator(options));
    options.ignore_range_deletions = false;
  }
  if (watch.failure().ok()) rows_.reset(db->NewIterator(options));
  failure_ = ReadWatch::Judge(watch.failure());
}

void RocksIterator::Seek(absl::string_view key) {
  if (!failure_.ok()) return;
  if (key < absl::string_view(begin_)) key = begin_;
  const uint64_t before = PassedSoFar();
  const ReadWatch watch;
  rows_->Seek(ToSlice(key));
  if (!kIsRocksDb7 && !rows_->Valid()) ReadWatch::Report(rows_->status());
  if (!watch.failure().ok()) failure_ = ReadWatch::Judge(watch.failure());
  passed_ += PassedSoFar() - before;
}

void RocksIterator::Next() {
  const uint64_t before = PassedSoFar() + 1;  // RocksDB also counts the row that it leaves.
  const ReadWatch watch;
  rows_->Next();
  if (!kIsRocksDb7 && !rows_->Valid()) ReadWatch::Report(rows_->status());
  if (!watch.failure().ok()) failure_ = ReadWatch::Judge(watch.failure());
  passed_ += PassedSoFar() - before;
}

absl::string_view RocksIterator::key() const { return ToView(rows_->key()); }

absl::string_view RocksIterator::value() const { return ToView(rows_->value()); }

absl::Status RocksIterator::status() const {
  if (!failure_.ok()) return ToReadStatus(failure_);
  if (Paused()) return absl::AbortedError("the iterator paused: see paused_at()");
  return ToReadStatus(rows_->status());
}

// Returns the last key that was stepped over, because another version of it may still be live.
std::string RocksIterator::paused_at() const {
  std::string key;
  if (Paused()) CHECK(rows_->GetProperty("rocksdb.iterator.internal-key", &key).ok());
  return key;
}

// A cache-only read would also give Incomplete, but this iterator never asks for one.
bool RocksIterator::Paused() const {
  return failure_.ok() && !rows_->Valid() && rows_->status().IsIncomplete();
}

}  // namespace rasputin::kv
