// A *fence* keeps a late handover from bringing back samples that were deleted or replaced [C-55].
//
// It is the row of the series' stream 0, and so outlasts a deleted series by a day. An error status
// means an engine failure or damage [H-18]. The functions are deterministic.

#ifndef RASPUTIN_KV_TIMESERIES_HANDOVER_FENCE_H_
#define RASPUTIN_KV_TIMESERIES_HANDOVER_FENCE_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/indexed_batch.h"
#include "kv/history/row_reader.h"
#include "kv/range_state/range_scope.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {

using LaneRuns = google::protobuf::RepeatedPtrField<storage::v1::LaneRun>;

inline std::string FenceKey(absl::string_view series) { return StreamKey(series, 0); }

// Only `drained` and `is_early` of the command are set.
inline absl::StatusOr<storage::v1::DeleteSeriesCommand> ReadFence(const RangeScope& scope,
                                                                  absl::string_view series,
                                                                  uint64_t version,
                                                                  const IndexedBatch& batch) {
  const absl::StatusOr<std::optional<OwnedRow>> row =
      ReadRow(scope, FenceKey(series), version, batch);
  if (!row.ok()) return row.status();
  storage::v1::DeleteSeriesCommand fence;
  if (!row->has_value()) return fence;
  const std::optional<StreamLastPoint> last_point = StreamLastPoint::Decode((*row)->payload());
  if (!last_point.has_value() || !fence.ParseFromString(last_point->total))
    return DamagedSeriesRow();
  return fence;
}

// Shuts out these runs, and the earlier ones of their lanes. With `is_early`, the fence keeps all
// runs that it has or gets.
inline absl::Status PutFence(const RangeScope& scope, absl::string_view series,
                             const LaneRuns& drained, bool is_early, uint64_t version,
                             IndexedBatch* batch) {
  if (drained.empty()) return absl::OkStatus();
  absl::StatusOr<storage::v1::DeleteSeriesCommand> fence =
      ReadFence(scope, series, version, *batch);
  if (!fence.ok()) return fence.status();
  LaneRuns& runs = *fence->mutable_drained();
  if (!fence->is_early() && !is_early) runs.Clear();
  for (const storage::v1::LaneRun& run : drained) {
    const auto known = std::find_if(runs.begin(), runs.end(),
                                    [&run](const auto& one) { return one.lane() == run.lane(); });
    if (known == runs.end()) {
      *runs.Add() = run;
    } else {
      known->set_run(std::max(known->run(), run.run()));
    }
  }
  if (is_early) fence->set_is_early(true);
  std::string payload;
  StreamLastPoint{0, (version >> 16) * 1'000'000, fence->SerializeAsString()}.AppendTo(&payload);
  PutHiddenRow(scope, FenceKey(series), version, payload, batch);
  return absl::OkStatus();
}

inline absl::StatusOr<bool> IsFencedOff(const RangeScope& scope, absl::string_view series,
                                        const storage::v1::LaneRun& run, uint64_t version,
                                        const IndexedBatch& batch) {
  const auto fence = ReadFence(scope, series, version, batch);
  if (!fence.ok()) return fence.status();
  return std::any_of(fence->drained().begin(), fence->drained().end(), [&run](const auto& drained) {
    return drained.lane() == run.lane() && drained.run() >= run.run();
  });
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_HANDOVER_FENCE_H_
