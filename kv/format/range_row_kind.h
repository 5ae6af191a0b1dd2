// The kinds of range-local rows. The kind follows the range id in a key and never changes.

#ifndef RASPUTIN_KV_FORMAT_RANGE_ROW_KIND_H_
#define RASPUTIN_KV_FORMAT_RANGE_ROW_KIND_H_

#include <cstdint>

namespace rasputin::kv {

// The tombstone records which replicas were removed from this store. It is not replicated state, so
// a snapshot neither carries nor replaces it.
inline constexpr uint8_t kTombstoneRow = 0x00;
// This byte follows kTombstoneRow in the key of the row which records that a merge absorbed the
// range. Like the tombstone, that row outlives the range.
inline constexpr uint8_t kAbsorbedSuffix = 0x01;
// This one follows it in the key of the row which records how far a removed replica had come.
inline constexpr uint8_t kLastAppliedSuffix = 0x02;
inline constexpr uint8_t kAppliedRow = 0x01;
inline constexpr uint8_t kDescriptorRow = 0x02;
inline constexpr uint8_t kHighestAbsorbedRow = 0x03;
inline constexpr uint8_t kWindowRow = 0x04;
inline constexpr uint8_t kHistoryStartRow = 0x05;
inline constexpr uint8_t kComparisonRow = 0x06;
inline constexpr uint8_t kSliceProgressRow = 0x07;
inline constexpr uint8_t kLeaderOnlyWritesRow = 0x08;
inline constexpr uint8_t kSeriesCountRow = 0x09;
inline constexpr uint8_t kMetricCountsRow = 0x0a;
inline constexpr uint8_t kLabelIndexRow = 0x0b;
// The rows of the session table (kv/range_state/session_table.h) are contiguous.
inline constexpr uint8_t kSessionRowsBegin = 0x10;
inline constexpr uint8_t kSessionQueueRow = 0x10;
inline constexpr uint8_t kSessionQueueEntryRow = 0x11;
inline constexpr uint8_t kSessionClientRow = 0x12;
inline constexpr uint8_t kSessionOutcomeRow = 0x13;
inline constexpr uint8_t kSessionRowsEnd = 0x20;
// See kv/history/change_index.h.
inline constexpr uint8_t kChangeIndexRow = 0x30;

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_RANGE_ROW_KIND_H_
