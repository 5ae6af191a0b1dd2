// See rocks_flush.h.

#include "kv/engine/rocks_flush.h"

#include <rocksdb/experimental.h>
#include <rocksdb/sst_file_writer.h>

#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"
#include "kv/engine/deleted_spans.h"
#include "kv/engine/rocks_ingest.h"
#include "kv/engine/rocks_status.h"

namespace rasputin::kv {
namespace {

// RocksDB does not look for many deletions in an ingested file, as it does in its own tables (see
// rocks_engine.cc). The file is compacted if a run of keys has this many more deletions than puts.
constexpr uint64_t kDeletionSurplusMax = 2048;
// Tables of larger rows leave the page cache while they are written. Filling new pages is half of
// their cost, and a later read of such a row needs only one request to the disk.
constexpr uint64_t kLargeRowBytes = 64 << 10;

// Sets `*among_deletions` to a key in a run with too many deletions, if there is one.
rocksdb::Status WriteFile(const Memtable& memtable, const std::string& path,
                          const rocksdb::Options& options, rocksdb::ExternalSstFileInfo* table,
                          rocksdb::Slice* among_deletions) {
  const bool large = memtable.counts().written_bytes > memtable.counts().edits * kLargeRowBytes;
  rocksdb::SstFileWriter writer(rocksdb::EnvOptions(options), options, /*column_family=*/nullptr,
                                /*invalidate_page_cache=*/large, rocksdb::Env::IO_HIGH);
  // If an earlier flush failed to remove this name, it is a second link to a live table.
  rocksdb::Status status = options.env->DeleteFile(path);
  if (status.ok() || status.IsPathNotFound()) status = writer.Open(path);
  // A range deletion does not affect the rows of its own file.
  for (const DeletedSpans::Span& span : memtable.deleted().spans()) {
    if (status.ok()) status = writer.DeleteRange(ToSlice(span.begin), ToSlice(span.end));
  }
  if (!status.ok()) return status;
  uint64_t surplus = 0;
  memtable.ForEachRow([&](absl::string_view key, std::optional<absl::string_view> value) {
    if (value.has_value()) {
      status = writer.Put(ToSlice(key), ToSlice(*value));
      if (surplus > 0) --surplus;
    } else {
      status = writer.Delete(ToSlice(key));
      if (++surplus == kDeletionSurplusMax) *among_deletions = ToSlice(key);
    }
    return status.ok();
  });
  return status.ok() ? writer.Finish(table) : status;
}

}  // namespace

absl::Status FlushMemtable(const Memtable& memtable, const std::string& path, rocksdb::DB* db,
                           FileWaits* waits) {
  rocksdb::ExternalSstFileInfo table;
  rocksdb::Slice among_deletions;
  rocksdb::Status status;
  for (int attempt = 0; attempt < kGlitchAttempts; ++attempt) {
    status = RepeatWhileLacking(waits, [&] {
      return WriteFile(memtable, path, db->GetOptions(), &table, &among_deletions);
    });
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
