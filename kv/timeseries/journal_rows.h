// Names and encodes the rows of the journal: one for each lane, and one for each batch.
//
// README.md gives the bytes. Keys are user keys. An error status means an engine failure or damage
// [H-18]. The functions are pure.

#ifndef RASPUTIN_KV_TIMESERIES_JOURNAL_ROWS_H_
#define RASPUTIN_KV_TIMESERIES_JOURNAL_ROWS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/journal.pb.h"

namespace rasputin::kv {

inline constexpr uint32_t kLanesMax = 64;
// Each piece may rewrite a full cell, so a full disk takes only handovers of so few [C-53].
inline constexpr int kFrugalPiecesMax = 4;

// Returns the key with which a lane begins, or for kLanesMax the end of the last one.
inline std::string LaneStart(uint32_t lane) {
  return ItemKey(std::string(kJournalStart) + static_cast<char>('0' + lane));
}

// Returns the first lane that begins at `key` or later, or else kLanesMax.
inline uint32_t FirstLaneFrom(absl::string_view key) {
  uint32_t lane = 0;
  while (lane < kLanesMax && LaneStart(lane) < key) ++lane;
  return lane;
}

// The rows of a lane look like the streams of a series without labels, so they are hidden.
inline std::string LaneKey(uint32_t lane) { return CellsEnd(LaneStart(lane) + ItemKey("")); }

inline std::string BatchKey(uint32_t lane, uint64_t run, uint64_t number) {
  std::string key = LaneKey(lane);
  AppendFixed64(run, &key);
  AppendFixed64(number, &key);
  return key;
}

// Takes a whole row of the engine.
inline absl::Status DecodeLane(absl::string_view row, storage::v1::JournalLane* lane) {
  RowView view;
  if (absl::Status status = DecodeRow(row, &view); !status.ok()) return status;
  return lane->ParseFromArray(view.payload.data(), static_cast<int>(view.payload.size())) &&
                 lane->number() < kLanesMax
             ? absl::OkStatus()
             : DamagedSeriesRow();
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_JOURNAL_ROWS_H_
