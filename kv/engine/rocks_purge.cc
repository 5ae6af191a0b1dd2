// See rocks_purge.h.

#include "kv/engine/rocks_purge.h"

#include <rocksdb/compaction_filter.h>
#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <memory>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "kv/engine/rocks_iterator.h"
#include "kv/engine/rocks_read_watch.h"

namespace rasputin::kv {
namespace {

constexpr uint64_t kSamplesPerTable = 256;
// A table is purged if one of this many bytes is dead.
constexpr uint64_t kBytesPerDeadByte = 16;
constexpr int kPauseStepsMax = 32;

// A filter removes rows from snapshots too, so none may be older than what the filter judges by.
bool HasOlderSnapshot(rocksdb::DB* db) {
  const uint64_t newest = db->GetLatestSequenceNumber();
  uint64_t oldest = 0;  // A snapshot with this number has no rows [C-30], but hides the others.
  uint64_t count = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest);
  db->GetIntProperty(rocksdb::DB::Properties::kNumSnapshots, &count);
  return count > 0 && oldest < newest;
}

// Removes the rows of a span that the newest tables do not show. It is made after the compaction
// has got its inputs, so such a row lies under a newer one, or under a deletion, for good.
class HiddenRowFilter final : public rocksdb::CompactionFilter {
 public:
  HiddenRowFilter(rocksdb::DB* db, const rocksdb::LiveFileMetaData* table)
      : table_(table),
        shown_(db, table->smallestkey, table->largestkey + '\0', /*passes_max=*/0,
               /*fill_cache=*/false) {
    shown_.Seek(table->smallestkey);
  }

  const char* Name() const override { return "HiddenRowFilter"; }

  // The keys ascend.
  bool Filter(int, const rocksdb::Slice& key, const rocksdb::Slice& value, std::string*,
              bool*) const override {
    const absl::string_view wanted(key.data(), key.size());
    if (wanted < table_->smallestkey || wanted > table_->largestkey) return false;
    if (shown_.Valid() && shown_.key() < wanted) shown_.Next();
    if (shown_.Valid() && shown_.key() < wanted) shown_.Seek(wanted);
    if (!shown_.Valid()) return shown_.status().ok();
    return shown_.key() != wanted ||
           shown_.value() != absl::string_view(value.data(), value.size());
  }

 private:
  const rocksdb::LiveFileMetaData* const table_;
  mutable RocksIterator shown_;
};

// CompactFiles runs in the thread that calls it.
struct OwnPurge {
  rocksdb::DB* db = nullptr;
  const rocksdb::LiveFileMetaData* table = nullptr;
};
thread_local OwnPurge own_purge;

class PurgeFilters final : public rocksdb::CompactionFilterFactory {
 public:
  const char* Name() const override { return "PurgeFilters"; }

  std::unique_ptr<rocksdb::CompactionFilter> CreateCompactionFilter(
      const rocksdb::CompactionFilter::Context&) override {
    if (own_purge.db == nullptr) return nullptr;
    auto filter = std::make_unique<HiddenRowFilter>(own_purge.db, own_purge.table);
    if (HasOlderSnapshot(own_purge.db)) return nullptr;
    return filter;
  }
};

}  // namespace

void RocksPurge::Configure(rocksdb::Options* options) {
  options->compaction_filter_factory = std::make_shared<PurgeFilters>();
  options->periodic_compaction_seconds = 0;  // A filter would switch these on.
}

void RocksPurge::Suspect(const std::map<std::string, std::string>& spans) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db_->GetLiveFilesMetaData(&tables);
  for (const rocksdb::LiveFileMetaData& table : tables) {
    const auto reaches = [&table](const auto& span) { return span.second > table.smallestkey; };
    if (std::none_of(spans.begin(), spans.upper_bound(table.largestkey), reaches)) continue;
    sampled_.erase(table.file_number);
    postponed_.erase(table.file_number);
    suspects_.insert(table.file_number);
  }
}

bool RocksPurge::Step() {
  if (HasOlderSnapshot(db_)) return false;
  std::vector<rocksdb::LiveFileMetaData> tables;
  db_->GetLiveFilesMetaData(&tables);
  for (std::set<uint64_t>* numbers : {&sampled_, &suspects_, &postponed_}) {
    std::set<uint64_t> live;
    for (const auto& table : tables) live.insert(numbers->extract(table.file_number));
    *numbers = std::move(live);
  }
  // Level 0 comes last, because it needs the most room. Old tables come first, so that a long
  // deletion does not have the same rows rewritten again and again.
  const auto rank = [this](const rocksdb::LiveFileMetaData& table) {
    const uint64_t number = table.file_number;
    const bool waits = table.being_compacted || sampled_.count(number) + postponed_.count(number);
    return std::tuple(waits, table.level == 0, suspects_.count(number) == 0, number);
  };
  const auto next =
      std::min_element(tables.begin(), tables.end(),
                       [&](const auto& a, const auto& b) { return rank(a) < rank(b); });
  if (next == tables.end() || std::get<0>(rank(*next))) {
    if (!postponed_.empty() && ++idle_steps_ >= pause_steps_) {
      postponed_.clear();
      idle_steps_ = 0;
      pause_steps_ = std::min(2 * pause_steps_, kPauseStepsMax);
    }
    return false;
  }
  if (!HasManyDeadRows(*next)) {
    sampled_.insert(next->file_number);
  } else if (Rewrite(*next)) {
    pause_steps_ = 1;
  } else {
    // A newer table of level 0 would take this one along, and fail too.
    for (const auto& table : tables) {
      if (table.level == 0 && next->level == 0) postponed_.insert(table.file_number);
    }
    postponed_.insert(next->file_number);
  }
  return true;
}

// The answer is only advice, so a failed read does no harm.
bool RocksPurge::HasManyDeadRows(const rocksdb::LiveFileMetaData& table) const {
  rocksdb::SstFileReader reader{rocksdb::Options()};
  if (!reader.Open(table.db_path + table.name).ok()) return false;
  const auto properties = reader.GetTableProperties();
  const uint64_t bytes = properties->raw_key_size + properties->raw_value_size;
  const uint64_t step = bytes / kSamplesPerTable + 1;
  rocksdb::ReadOptions uncached;
  uncached.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> rows(reader.NewIterator(uncached));
  uint64_t passed = 0;
  uint64_t dead = 0;
  uint64_t samples = 0;
  for (rows->SeekToFirst(); rows->Valid() && dead * kBytesPerDeadByte <= bytes; rows->Next()) {
    passed += rows->key().size() + rows->value().size();
    // The distances vary, or the samples could miss a deletion of every second row.
    if (passed < step * (samples * samples % 61 + 30) / 60) continue;
    ++samples;
    rocksdb::PinnableSlice shown;
    const rocksdb::Status found =
        db_->Get(uncached, db_->DefaultColumnFamily(), rows->key(), &shown);
    if (found.IsNotFound() || (found.ok() && shown != rows->value())) dead += passed;
    passed = 0;
  }
  return dead * kBytesPerDeadByte > bytes;
}

bool RocksPurge::Rewrite(const rocksdb::LiveFileMetaData& table) {
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // This means the usual one.
  options.output_file_size_limit = db_->GetOptions().target_file_size_base;
  options.max_subcompactions = 1;
  // Level 0 is ordered by sequence numbers, which a rewrite may change. So its tables move down.
  auto level = static_cast<uint64_t>(table.level);
  if (level == 0 && !db_->GetIntProperty(rocksdb::DB::Properties::kBaseLevel, &level)) return false;
  own_purge = {db_, &table};
  waits_->purger = std::this_thread::get_id();
  waits_->purge_bytes = table.size;
  const ReadWatch watch;
  const bool done = db_->CompactFiles(options, {table.name}, static_cast<int>(level)).ok();
  waits_->purge_bytes = 0;
  waits_->purger = std::thread::id();
  own_purge = {};
  return done;
}

}  // namespace rasputin::kv
