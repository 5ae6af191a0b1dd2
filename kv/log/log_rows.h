// Decodes the rows of batches and the heads of partitions. README.md gives the bytes.
//
// A row holds its batches as the fields `batches` of a ReadResponse, so whole rows go to readers
// unparsed. An error status means an engine failure or damage [H-18].

#ifndef RASPUTIN_KV_LOG_LOG_ROWS_H_
#define RASPUTIN_KV_LOG_LOG_ROWS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/key.h"
#include "kv/format/outcome.h"
#include "kv/format/wire.h"
#include "kv/history/row_reader.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/log.pb.h"

namespace rasputin::kv {

// Begins the payload of a row. The engine keeps these bytes outside of its blob files.
struct LogRowSummary {
  static constexpr size_t kBytes = 5 * sizeof(uint64_t);

  uint64_t first_offset = 0;
  uint64_t first_time_ms = 0;
  uint64_t last_time_ms = 0;
  uint64_t bytes_before = 0;  // These two count as LogPoint.size_bytes does.
  uint64_t bytes_after = 0;
};
// The batches begin at this byte of a row.
inline constexpr size_t kLogBatchesAt = kRowHeaderBytes + LogRowSummary::kBytes;

// Overwrites the bytes before the batches.
void SealLogRow(uint64_t version, const LogRowSummary& summary, std::string* row);
// The beginning of the row is enough.
absl::StatusOr<LogRowSummary> DecodeLogSummary(absl::string_view row);
// Returns the offset in the engine key or user key of a row of batches.
inline uint64_t LastOffsetOf(absl::string_view key) {
  return ReadFixed64(key.substr(key.size() - sizeof(uint64_t)));
}

struct LogBatch {
  uint64_t first_offset = 0;
  uint64_t version = 0;
  uint64_t time_ms = 0;
  uint64_t end_offset = 0;
  ByteSpan field{};    // Spans the whole field among the batches of the row.
  ByteSpan message{};  // Spans the log.v1.Batch in it.
};
// Appends the beginning of a field. The caller must append `record_bytes` of encoded records.
void BeginLogBatch(const LogBatch& batch, uint64_t record_bytes, std::string* out);
// Divides the batches of a row without looking at their records.
absl::StatusOr<std::vector<LogBatch>> ListLogBatches(const absl::Cord& batches,
                                                     uint64_t last_offset);
// Returns the batches of a row with only the offsets [low, high).
absl::StatusOr<absl::Cord> CutLogBatches(const absl::Cord& batches, uint64_t last_offset,
                                         uint64_t low, uint64_t high);

// A partition without a row has the default head.
absl::StatusOr<storage::v1::LogHead> DecodeLogHead(absl::string_view payload);
absl::StatusOr<storage::v1::LogHead> DecodeLogHead(
    const absl::StatusOr<std::optional<OwnedRow>>& row);

inline bool InLogRange(const RangeScope& scope, absl::string_view key) {
  return key >= scope.start && (scope.end.empty() || key < scope.end);
}
// Returns the offset at which the partition leaves the range, or kLogTailOffset if it does not.
uint64_t LogRangeEnd(const RangeScope& scope, absl::string_view partition_key);
// Returns whether LogPartitionKey has made the key, and the offset lies in the range.
bool HasLogOffset(const RangeScope& scope, absl::string_view partition_key, uint64_t offset);

// `response` becomes the field of that name.
Outcome ToOutcome(const storage::v1::LogResult& result, absl::Cord response = {});
Outcome RefuseMalformedLogRequest();

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_LOG_LOG_ROWS_H_
