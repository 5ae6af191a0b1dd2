// Gives out space in blob files and takes it back, with a row for each value that takes space.
//
// These rows reach the engine in the order of the appends, and no later than the places. So all
// that a crash leaves unlisted lies at the ends of files. The class does not know which values are
// dead. Only one thread may use it, except for the counts.

#ifndef RASPUTIN_KV_BLOB_LEDGER_H_
#define RASPUTIN_KV_BLOB_LEDGER_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/blob/blob_files.h"
#include "kv/blob/blob_options.h"
#include "kv/blob/place.h"
#include "kv/blob/size_sample.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

class Ledger {
 public:
  // The arguments must outlive the object.
  Ledger(const BlobOptions* options, Engine* rows, BlobFiles* files)
      : options_(options), rows_(rows), files_(files) {}

  // Reads all rows, enters them in `sizes`, and frees what they do not list. Returns their number.
  absl::StatusOr<uint64_t> Load(SizeSample* sizes);

  // Returns the files that Load has found missing or too short, and file 0 for values that came
  // without bytes. Their values may also have been freed just before a crash.
  const std::set<BlobFileId>& short_files() const { return short_files_; }
  // Names either BlobFiles::Append or BlobFiles::Queue.
  using AppendMethod = decltype(&BlobFiles::Append);
  // Appends the value to the open file of its collection. Errors are those of BlobFiles::Append.
  absl::StatusOr<Place> Append(AppendMethod append, absl::string_view key, absl::string_view value);
  // Lists a value that has no bytes here.
  Place AddLost(absl::string_view key, const ValueHead& name);
  // Writes the batch to the engine, together with the rows of the values that are not listed yet.
  absl::Status Write(EngineBatch batch);
  // Counts the successful calls of Write that wrote something.
  uint64_t writes() const { return writes_; }

  // Gives the space of the values back [C-5]. The caller deletes their rows later.
  void Free(const std::vector<LedgerRow>& values);
  // Ends the files that are too old [C-3].
  void EndOldFiles(std::chrono::nanoseconds now);

  uint32_t last_lost() const { return last_lost_; }
  uint64_t file_count() const { return file_count_; }
  uint64_t held_bytes() const { return held_bytes_; }
  uint64_t written_bytes() const { return written_bytes_; }
  uint64_t freed_bytes() const { return freed_bytes_; }

 private:
  struct OpenFile {
    uint64_t number = 0;
    uint64_t end = 0;
    std::chrono::nanoseconds begun{};
  };

  absl::StatusOr<OpenFile*> OpenFileOf(uint64_t collection_id);
  void Count(const Extent& blocks);
  void RemoveFile(BlobFileId file);

  const BlobOptions* const options_;
  Engine* const rows_;
  BlobFiles* const files_;
  std::map<BlobFileId, uint64_t> value_counts_;  // No count is 0.
  std::map<uint64_t, OpenFile> open_;            // The key is the collection.
  std::set<BlobFileId> short_files_;
  std::vector<LedgerRow> unlisted_;
  uint64_t last_number_ = 0;
  uint32_t last_lost_ = 0;  // Lost values get offsets that differ, so that no row is used twice.
  uint64_t writes_ = 0;
  std::chrono::nanoseconds now_{};
  std::atomic<uint64_t> file_count_{0};
  std::atomic<uint64_t> held_bytes_{0};
  std::atomic<uint64_t> written_bytes_{0};
  std::atomic<uint64_t> freed_bytes_{0};
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_LEDGER_H_
