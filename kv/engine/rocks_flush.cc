// See rocks_flush.h.

#include "kv/engine/rocks_flush.h"

#include <rocksdb/experimental.h>
#include <rocksdb/sst_file_writer.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/strings/string_view.h"
#include "kv/engine/deleted_spans.h"
#include "kv/engine/rocks_ingest.h"
#include "kv/engine/rocks_iterator.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/transient_space.h"

namespace rasputin::kv {
namespace {

// RocksDB does not look for many deletions in an ingested file, as it does in its own tables (see
// rocks_engine.cc). The file is compacted if a run of keys has this many more deletions than puts.
constexpr uint64_t kDeletionSurplusMax = 2048;
// Tables of larger rows leave the page cache while they are written. Filling new pages is half of
// their cost, and a later read of such a row needs only one request to the disk.
constexpr uint64_t kLargeRowBytes = 64 << 10;
// Range deletions slow reads down, so shorter runs keep their tombstones.
constexpr uint64_t kRunDeletionsMin = 32;

// Returns spans in which the memtable deletes, one by one, every row that the tables show. Nothing
// but this flush changes what they show. After a failed read, the tombstones simply stay.
std::vector<KeySpan> FindDeletedRuns(const Memtable& memtable, rocksdb::DB* db) {
  std::vector<KeySpan> runs;
  absl::string_view first;
  absl::string_view last;
  uint64_t length = 0;
  const auto end_run = [&] {
    if (length >= kRunDeletionsMin) runs.push_back({std::string(first), std::string(last) + '\0'});
    length = 0;
  };
  // During a run, it stands on the first row after `last`.
  RocksIterator shown(db, "", "", /*passes_max=*/0, /*fill_cache=*/false);
  memtable.ForEachRow([&](absl::string_view key, std::optional<absl::string_view> value) {
    if (value.has_value()) {
      end_run();
      return true;
    }
    if (last.empty() || (shown.Valid() && shown.key() < key)) {
      end_run();
      shown.Seek(key);
    }
    if (shown.Valid() && shown.key() == key) shown.Next();
    if (length++ == 0) first = key;
    last = key;
    return shown.status().ok();
  });
  end_run();
  if (!shown.status().ok()) runs.clear();
  return runs;
}

// Tells which tombstones a flush must write. Most transient rows came and went within the memtable,
// and the tables have few, so looking costs less than writing and compacting the tombstones.
class TombstoneFilter {
 public:
  explicit TombstoneFilter(rocksdb::DB* db) : db_(db) {}

  // Keys must ascend. Nothing but this flush changes what the tables show. After a failed read, all
  // tombstones are needed.
  bool IsNeeded(absl::string_view key) {
    // The first ones stay, so the file is never empty, and a few do not cost a read.
    if (!IsTransient(key) || ++seen_ <= kUncheckedMax) return true;
    if (!shown_.has_value()) {
      shown_.emplace(db_, key, std::string(1, kTransientSpace + 1), /*passes_max=*/0,
                     /*fill_cache=*/false);
      shown_->Seek(key);
    } else if (shown_->Valid() && shown_->key() < key) {
      shown_->Seek(key);
    }
    return shown_->Valid() ? shown_->key() == key : !shown_->status().ok();
  }

 private:
  static constexpr uint64_t kUncheckedMax = 32;

  rocksdb::DB* const db_;
  uint64_t seen_ = 0;
  std::optional<RocksIterator> shown_;  // It stands on the first row from the last key on.
};

// Sets `*among_deletions` to a key in a run with too many deletions, if there is one.
rocksdb::Status WriteFile(const Memtable& memtable, const std::vector<KeySpan>& runs,
                          const std::string& path, rocksdb::DB* db,
                          rocksdb::ExternalSstFileInfo* table, rocksdb::Slice* among_deletions) {
  const rocksdb::Options options = db->GetOptions();
  const bool large = memtable.counts().written_bytes > memtable.counts().edits * kLargeRowBytes;
  rocksdb::SstFileWriter writer(rocksdb::EnvOptions(options), options, /*column_family=*/nullptr,
                                /*invalidate_page_cache=*/large, rocksdb::Env::IO_HIGH);
  // If an earlier flush failed to remove this name, it is a second link to a live table.
  rocksdb::Status status = options.env->DeleteFile(path);
  if (status.ok() || status.IsPathNotFound()) status = writer.Open(path);
  DeletedSpans deleted = memtable.deleted();
  for (const KeySpan& run : runs) deleted.Add({run.begin, run.end});
  // A range deletion does not affect the rows of its own file.
  for (const DeletedSpans::Span& span : deleted.spans()) {
    if (status.ok()) status = writer.DeleteRange(ToSlice(span.begin), ToSlice(span.end));
  }
  if (!status.ok()) return status;
  uint64_t surplus = 0;
  TombstoneFilter tombstones(db);
  memtable.ForEachRow([&](absl::string_view key, std::optional<absl::string_view> value) {
    if (value.has_value()) {
      status = writer.Put(ToSlice(key), ToSlice(*value));
      if (surplus > 0) --surplus;
    } else if ((runs.empty() || deleted.Find(key) == nullptr) && tombstones.IsNeeded(key)) {
      status = writer.Delete(ToSlice(key));
      if (++surplus == kDeletionSurplusMax) *among_deletions = ToSlice(key);
    }
    return status.ok();
  });
  return status.ok() ? writer.Finish(table) : status;
}

}  // namespace

absl::Status FlushMemtable(const Memtable& memtable, const std::string& path, bool saves_space,
                           rocksdb::DB* db, FileWaits* waits) {
  std::vector<KeySpan> runs;
  if (saves_space && memtable.counts().deletions >= kRunDeletionsMin)
    runs = FindDeletedRuns(memtable, db);
  rocksdb::ExternalSstFileInfo table;
  rocksdb::Slice among_deletions;
  rocksdb::Status status;
  for (int attempt = 0; attempt < kGlitchAttempts; ++attempt) {
    status = RepeatWhileLacking(
        waits, [&] { return WriteFile(memtable, runs, path, db, &table, &among_deletions); });
    if (status.ok()) status = RepeatWhileLacking(waits, [&] { return IngestTables({table}, db); });
    if (!IsGlitch(status)) break;
  }
  if (status.ok() && !among_deletions.empty()) {
    status = rocksdb::experimental::SuggestCompactRange(db, &among_deletions, &among_deletions);
  }
  // A missing table counts as damage, as it does for a read.
  if (status.IsPathNotFound()) return ToReadStatus(status);
  return ToStatus(status, "flushing the engine");
}

}  // namespace rasputin::kv
