// See rocks_reclaim.h.

#include "kv/engine/rocks_reclaim.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "kv/engine/engine.h"
#include "kv/engine/rocks_iterator.h"
#include "kv/engine/rocks_read_watch.h"

namespace rasputin::kv {
namespace {

// The thread collects spans for this long in each round. A collection is dropped range by range,
// and the wait lets neighbouring spans be compacted together.
constexpr std::chrono::seconds kRoundDuration(1);
// Deleted keys are collected for this many rounds, because a mass deletion takes a while.
constexpr int kKeyRounds = 5;
// Spans beyond these limits are left to ordinary compactions.
constexpr size_t kSpansMax = 4096;
constexpr size_t kDeletedSpansMax = 64;
// Deleted keys are grouped by a prefix of this length: the key space and the collection id.
constexpr size_t kPrefixBytes = 9;
// IsMostlyDeleted reads at most this much.
constexpr uint64_t kReadRowsMax = 10'000;
constexpr uint64_t kReadBytesMax = 64 << 20;
// A span with this many consecutive deletions counts as mostly deleted, and the search ends.
constexpr uint64_t kPassesMax = 200'000;
constexpr std::chrono::milliseconds kReclaimStuckCheck(10);
// Tables are checked for this many rounds, so that deletions have time to reach the last level.
constexpr int kTableChecks = 30;
// A table of the last level with more deletions is rewritten, which removes all of them.
constexpr uint64_t kReclaimDeletionsMax = 3000;
// Purging outlasts a shortage, because the first tables that it frees already end that.
constexpr int kPurgeRounds = 10;
constexpr int kPurgeStepsPerRound = 8;
// While space is short, a flush is started for deleted spans that are this much smaller than usual.
constexpr uint64_t kShortageDivisor = 16;

}  // namespace

RocksReclaim::RocksReclaim(rocksdb::DB* db, WriteBack* write_back, FileWaits* waits,
                           uint64_t span_bytes_min)
    : db_(db),
      write_back_(write_back),
      waits_(waits),
      span_bytes_min_(span_bytes_min),
      purge_(db, waits),
      thread_([this] { Run(); }) {}

RocksReclaim::~RocksReclaim() { thread_.join(); }

void RocksReclaim::Add(std::string begin, std::string end) {
  const std::lock_guard<std::mutex> lock(mutex_);
  auto next = spans_.lower_bound(begin);
  if (next != spans_.begin() && std::prev(next)->second >= begin) {
    --next;
    begin = next->first;
  }
  while (next != spans_.end() && next->first <= end) {
    end = std::max(end, next->second);
    next = spans_.erase(next);
  }
  if (spans_.size() >= kSpansMax) return;
  spans_.emplace(std::move(begin), std::move(end));
  if (spans_.size() == 1) wake_.notify_one();
}

void RocksReclaim::AddKey(const std::string& key) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const bool first = deleted_.empty();
  const auto found = deleted_.find(key.substr(0, kPrefixBytes));
  if (found != deleted_.end()) {
    auto& [low, high] = found->second;
    if (key < low) low = key;
    if (key > high) high = key;
  } else if (deleted_.size() < kDeletedSpansMax) {
    deleted_.emplace(key.substr(0, kPrefixBytes), std::make_pair(key, key));
  }
  if (first) wake_.notify_one();
}

RocksReclaim::Spans RocksReclaim::TakeDeleted() {
  Spans spans;
  if (deleted_.empty() || ++rounds_collected_ < kKeyRounds) return spans;
  rounds_collected_ = 0;
  for (auto& [prefix, keys] : deleted_) {
    spans.emplace(std::move(keys.first), std::move(keys.second) + '\0');
  }
  deleted_.clear();
  return spans;
}

void RocksReclaim::LookForDeletions() {
  const std::lock_guard<std::mutex> lock(mutex_);
  table_checks_left_ = kTableChecks;
  wake_.notify_one();
}

void RocksReclaim::SetShortOfSpace(bool is_short) {
  const std::lock_guard<std::mutex> lock(mutex_);
  is_short_ = is_short;
  if (is_short) purge_rounds_left_ = kPurgeRounds;
  wake_.notify_one();
}

bool RocksReclaim::Stop(const std::function<bool()>& stuck) {
  stopping_ = true;
  std::unique_lock<std::mutex> lock(mutex_);
  wake_.notify_one();
  while (!ended_.wait_for(lock, kReclaimStuckCheck, [this] { return has_ended_; })) {
    if (stuck()) return false;
  }
  return true;
}

void RocksReclaim::Run() {
  pthread_setname_np(pthread_self(), "reclaim");
  std::unique_lock<std::mutex> lock(mutex_);
  bool is_busy = false;
  while (!stopping_) {
    wake_.wait(lock, [this] {
      return stopping_ || !spans_.empty() || !deleted_.empty() || table_checks_left_ > 0 ||
             purge_rounds_left_ > 0;
    });
    if (!is_busy) wake_.wait_for(lock, kRoundDuration, [this] { return stopping_.load(); });
    Spans spans = std::exchange(spans_, {});
    const Spans deleted = TakeDeleted();
    if (purge_rounds_left_ > 0) {
      for (const auto& [begin, end] : deleted) spans[begin] = std::max(spans[begin], end);
      lock.unlock();
      is_busy = Purge(spans);
      lock.lock();
      if (!is_short_ && !is_busy && --purge_rounds_left_ == 0) purge_.Reset();
      continue;
    }
    const bool checks_tables = table_checks_left_ > 0;
    if (checks_tables) --table_checks_left_;
    lock.unlock();
    for (const auto& [begin, end] : spans) {
      if (!stopping_) Compact(begin, end);
    }
    for (const auto& [begin, end] : deleted) {
      if (!stopping_ && IsMostlyDeleted(begin, end)) Compact(begin, end);
    }
    if (checks_tables && !stopping_) CompactTablesWithManyDeletions();
    lock.lock();
  }
  has_ended_ = true;
  ended_.notify_one();
}

bool RocksReclaim::Purge(const Spans& spans) {
  uint64_t bytes = 0;
  for (const auto& [begin, end] : spans) bytes += BytesInTables(begin, end);
  const bool pays =
      bytes > span_bytes_min_ / kShortageDivisor || spans.size() > kSpansMax / kShortageDivisor;
  // A purge sees only the deletions that are in tables. But the flush may wait for the purge.
  const auto gives_up = [this] { return stopping_ || waits_->waiting > 0; };
  if (pays && write_back_->FlushAndWait(gives_up).ok()) {
    purge_.Suspect(spans);
  } else {
    for (const auto& [begin, end] : spans) Add(begin, end);  // Small deletions add up.
  }
  for (int step = 0; step < kPurgeStepsPerRound; ++step) {
    if (stopping_ || !purge_.Step()) return false;
  }
  return true;
}

uint64_t RocksReclaim::BytesInTables(const std::string& begin, const std::string& end) const {
  rocksdb::SizeApproximationOptions tables_alone;
  tables_alone.include_files = true;
  const rocksdb::Range range(begin, end);
  uint64_t bytes = 0;
  const rocksdb::Status measured =
      db_->GetApproximateSizes(tables_alone, db_->DefaultColumnFamily(), &range, 1, &bytes);
  return measured.ok() ? bytes : 0;
}

bool RocksReclaim::IsMostlyDeleted(const std::string& begin, const std::string& end) const {
  const uint64_t bytes = BytesInTables(begin, end);
  if (bytes < span_bytes_min_) return false;
  const std::unique_ptr<EngineIterator> rows =
      write_back_->NewIterator(begin, end, kPassesMax, [&] {
        return std::make_unique<RocksIterator>(db_, begin, end, kPassesMax, /*fill_cache=*/false);
      });
  uint64_t left = 0;
  uint64_t count = 0;
  for (rows->Seek(begin); rows->Valid(); rows->Next()) {
    left += rows->key().size() + rows->value().size();
    if (++count > kReadRowsMax || left > std::min(bytes / 2, kReadBytesMax) || stopping_) {
      return false;
    }
  }
  return rows->status().ok() || !rows->paused_at().empty();
}

void RocksReclaim::Compact(const std::string& begin, const std::string& end) {
  if (BytesInTables(begin, end) < span_bytes_min_) return;
  // A compaction sees only the deletions that are in tables.
  if (!write_back_->FlushAndWait([this] { return stopping_.load(); }).ok()) return;
  rocksdb::CompactRangeOptions options;
  options.canceled = &stopping_;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kSkip;
  const rocksdb::Slice first(begin);
  const rocksdb::Slice last(end);
  // As with any compaction, the next write reports a lasting failure. Any other may pass.
  if (!db_->CompactRange(options, &first, &last).ok()) Add(begin, end);
}

void RocksReclaim::CompactTablesWithManyDeletions() {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db_->GetLiveFilesMetaData(&tables);
  int last_level = 1;
  for (const rocksdb::LiveFileMetaData& table : tables) {
    last_level = std::max(last_level, table.level);
  }
  for (const rocksdb::LiveFileMetaData& table : tables) {
    const bool has_many_deletions =
        table.level == last_level && table.num_deletions > kReclaimDeletionsMax;
    if (!has_many_deletions || table.being_compacted || stopping_) continue;
    rocksdb::CompactionOptions undivided;
    undivided.max_subcompactions = 1;
    const ReadWatch watch;  // This compaction runs in the calling thread.
    // This fails if another compaction has taken the table. The next round checks it again.
    db_->CompactFiles(undivided, {table.name}, last_level).PermitUncheckedError();
  }
}

}  // namespace rasputin::kv
