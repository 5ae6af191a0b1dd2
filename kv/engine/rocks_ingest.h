// Stages rows for a RocksDB engine in sorted files, one file per span.
//
// Each file begins with a deletion of its whole span, which does not affect rows of the same file.
// Ingesting all files at once therefore replaces the contents of the spans. rocks_engine.cc does
// the ingesting. Not thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_INGEST_H_
#define RASPUTIN_KV_ENGINE_ROCKS_INGEST_H_

#include <rocksdb/options.h>
#include <rocksdb/sst_file_writer.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "kv/engine/engine.h"

namespace rasputin::kv {

// Creates the directory for staged files, or removes what an earlier process left there.
rocksdb::Status PrepareStaging(const std::string& directory, rocksdb::Env* env);

class RocksIngest : public EngineIngest {
 public:
  // A file's name is `prefix` followed by a number. `options` are the engine's, but their
  // environment must fail on a full disk instead of waiting. Staging also returns
  // RESOURCE_EXHAUSTED if it would leave less than `leave_free_bytes` free.
  RocksIngest(const rocksdb::Options& options, std::string prefix, uint64_t leave_free_bytes,
              std::vector<KeySpan> spans);
  ~RocksIngest() override;  // Removes the files that are still there.

  absl::Status Put(absl::string_view key, absl::string_view value) override;
  // Completes the files. It may be called more than once.
  absl::Status Finish();
  const std::vector<std::string>& files() const { return files_; }
  const std::vector<KeySpan>& spans() const { return spans_; }

 private:
  absl::Status CheckSpace(uint64_t bytes);
  absl::Status OpenSpan();
  absl::Status CloseSpan();

  const rocksdb::Options options_;
  const std::string prefix_;
  const uint64_t leave_free_bytes_;
  const std::vector<KeySpan> spans_;
  std::string last_key_;
  std::unique_ptr<rocksdb::SstFileWriter> writer_;  // Writes the last file; null once it is closed.
  std::vector<std::string> files_;                  // One file for each span that was begun.
  uint64_t unchecked_bytes_ = 0;  // Bytes staged since the free space was last checked.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_INGEST_H_
