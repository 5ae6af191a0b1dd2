// See rocks_throttle.h.

#include "kv/engine/rocks_throttle.h"

#include <rocksdb/metadata.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "kv/engine/rocks_status.h"

namespace rasputin::kv {

RocksThrottle::RocksThrottle(const rocksdb::Options& options)
    : full_table_bytes_(options.target_file_size_base),
      tables_{static_cast<uint64_t>(options.level0_slowdown_writes_trigger / 2),
              static_cast<uint64_t>(options.level0_stop_writes_trigger)},
      bytes_{options.soft_pending_compaction_bytes_limit / 2,
             options.hard_pending_compaction_bytes_limit} {}

double RocksThrottle::Limits::PressureOf(uint64_t amount) const {
  return static_cast<double>(std::clamp(amount, from, to) - from) / static_cast<double>(to - from);
}

absl::Status RocksThrottle::Admit(rocksdb::DB* db) {
  if (debt().pressure >= 1) Measure(db);  // Not every removal of tables is announced.
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!failure_.ok() || debt_.pressure < 1) return failure_;
  return absl::ResourceExhaustedError("the engine's compactions are behind: try again later");
}

EngineDebt RocksThrottle::debt() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return debt_;
}

// Listing the tables of a large store takes milliseconds, and each table of a copy is announced.
uint64_t RocksThrottle::CountContinuations(rocksdb::DB* db) {
  uint64_t version = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kCurrentSuperVersionNumber, &version);
  if (std::exchange(counted_in_, version) == version) return continuations_;
  rocksdb::ColumnFamilyMetaData all;
  db->GetColumnFamilyMetaData(&all);
  const std::vector<rocksdb::SstFileMetaData>& newest_first = all.levels.front().files;
  continuations_ = 0;
  for (size_t i = 1; i < newest_first.size(); ++i) {
    const rocksdb::SstFileMetaData& before = newest_first[i];
    continuations_ +=
        before.size >= full_table_bytes_ && before.largestkey < newest_first[i - 1].smallestkey;
  }
  return continuations_;
}

void RocksThrottle::Measure(rocksdb::DB* db) {
  using Properties = rocksdb::DB::Properties;
  const std::lock_guard<std::mutex> measuring(measuring_);
  std::string text;
  uint64_t tables = 0;
  uint64_t bytes = 0;
  db->GetProperty(Properties::kNumFilesAtLevelPrefix + "0", &text);
  db->GetIntProperty(Properties::kEstimatePendingCompactionBytes, &bytes);
  if (!absl::SimpleAtoi(text, &tables)) return;
  const uint64_t runs =
      tables <= tables_.from ? tables : tables - std::min(tables, CountContinuations(db));
  const std::lock_guard<std::mutex> lock(mutex_);
  debt_.level0_tables = tables;
  debt_.pending_bytes = bytes;
  debt_.pressure = std::max(tables_.PressureOf(runs), bytes_.PressureOf(bytes));
}

void RocksThrottle::OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& job) {
  Measure(db);
  const std::lock_guard<std::mutex> lock(mutex_);
  debt_.compacted_bytes += job.stats.total_output_bytes;
}

void RocksThrottle::OnBackgroundError(rocksdb::BackgroundErrorReason /*reason*/,
                                      rocksdb::Status* error) {
  // RocksDB may recover from lesser errors. If it does not, the next flush meets them.
  if (error->severity() < rocksdb::Status::Severity::kFatalError) return;
  const std::lock_guard<std::mutex> lock(mutex_);
  failure_.Update(ToStatus(*error, "writing to the engine"));
}

}  // namespace rasputin::kv
