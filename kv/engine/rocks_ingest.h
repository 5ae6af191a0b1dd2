// Stages rows for a RocksDB engine in sorted files, one or more per span.
//
// Each file has a deletion of its part of the span, which does not affect rows of the same file.
// Ingesting all files at once therefore replaces the contents of the spans. Not thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_INGEST_H_
#define RASPUTIN_KV_ENGINE_ROCKS_INGEST_H_

#include <rocksdb/db.h>
#include <rocksdb/options.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/engine/engine.h"

namespace rasputin::kv {

// Creates the directory for staged files, or removes what an earlier process left there.
rocksdb::Status PrepareStaging(const std::string& directory, rocksdb::Env* env);

// Moves finished files into `db`, atomically and durably. It fails if any read of them fails. After
// a lack of space or descriptors nothing has changed, and the call may be repeated. After a
// glitch nothing has changed either, but the files must be written anew. Several files must be
// those of one RocksIngest.
rocksdb::Status IngestTables(const std::vector<rocksdb::ExternalSstFileInfo>& tables,
                             rocksdb::DB* db);

// Works like ToStatus, but a lack of descriptors becomes RESOURCE_EXHAUSTED too, as it may pass.
// A glitch becomes ABORTED.
absl::Status ToIngestStatus(const rocksdb::Status& status, absl::string_view what);

// Gives a database that has rows a sequence number above 0 [C-30], by ingesting one of them again.
// Call it before the first snapshot. `options` and `prefix` are as for RocksIngest.
absl::Status LeaveSequenceZero(const rocksdb::Options& options, std::string prefix,
                               rocksdb::DB* db);

class RocksIngest : public EngineIngest {
 public:
  // A file's name is `prefix` followed by a number. `options` are the engine's, but their
  // environment must fail on a full disk instead of waiting. Staging also returns
  // RESOURCE_EXHAUSTED if it would leave less than `leave_free_bytes` free.
  RocksIngest(const rocksdb::Options& options, std::string prefix, uint64_t leave_free_bytes,
              std::vector<KeySpan> spans);
  ~RocksIngest() override;  // Removes the files that are still there.

  absl::Status Put(absl::string_view key, absl::string_view value) override;
  // Completes the files. It may be called more than once. RocksDB removes a file that it could not
  // complete, so each call after such a failure returns ABORTED: the rows must be staged anew.
  absl::Status Finish();
  const std::vector<rocksdb::ExternalSstFileInfo>& tables() const { return tables_; }
  const std::vector<KeySpan>& spans() const { return spans_; }

 private:
  absl::Status CheckSpace(uint64_t bytes);
  absl::Status OpenFile(absl::string_view begin);
  absl::Status CloseFile(absl::string_view end);
  absl::Status OpenSpan();
  absl::Status CloseSpan();
  absl::Status AddOverlap();
  void CacheLastTable();
  absl::Status NoteLoss(const rocksdb::Status& status, absl::string_view what);

  const rocksdb::Options options_;
  const std::string prefix_;
  const uint64_t leave_free_bytes_;
  const std::vector<KeySpan> spans_;
  size_t spans_begun_ = 0;
  std::string file_begin_;  // The last file replaces the rows from this key on.
  std::string last_key_;
  std::optional<std::string> value_at_begin_;  // Its key is the begin of the first span.
  bool has_overlap_ = false;
  std::unique_ptr<rocksdb::SstFileWriter> writer_;  // Writes the last file; null once it is closed.
  std::vector<std::string> files_;                  // The files that were begun.
  std::vector<rocksdb::ExternalSstFileInfo> tables_;  // One for each file that is complete.
  absl::Status lost_;                                 // It is ABORTED once a file is lost.
  // These hold the indexes and filters of large tables in the block cache, so that the ingest
  // need not read them.
  std::list<rocksdb::SstFileReader> cached_;
  uint64_t unchecked_bytes_ = 0;  // Bytes staged since the free space was last checked.
  bool has_ample_room_ = false;   // That check has found it.
  uint64_t closed_bytes_ = 0;     // The size of the complete files.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_INGEST_H_
