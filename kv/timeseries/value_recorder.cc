// See value_recorder.h.

#include "kv/timeseries/value_recorder.h"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/packed_samples.h"
#include "kv/history/row_reader.h"
#include "kv/timeseries/gauge_shares.h"
#include "kv/timeseries/handover_fence.h"
#include "kv/timeseries/journal_commands.h"
#include "kv/timeseries/running_total.h"
#include "kv/timeseries/sample_placing.h"
#include "kv/timeseries/series_end.h"

namespace rasputin::kv {

void ValueRecorder::Record(CellPlace place, uint64_t time_ms,
                           const storage::v1::RecordedCell& cell) {
  if (rows_->Packs() && HasSamples(cell.histogram())) {
    // A subscriber would get a whole block's samples again with each new one.
    const bool is_followed = IsBypassed(rows_->scope(), rows_->version());
    AddSamplesOf(is_followed ? place.level : rows_->levels().last(), cell.histogram());
  } else if (cell.time_ms() != 0 && place.level > 0) {
    AddLate(place, cell);
  } else if (cell.time_ms() != 0) {
    Add(place, cell.histogram());
  } else {
    scratch_.Clear();
    rows_->Expect(scratch_.AddEncoded(cell.histogram()));
    scratch_.set_last_time_ms(time_ms);
    Add(place, scratch_.Encode());
  }
}

void ValueRecorder::AddSamplesOf(int level, absl::string_view histogram) {
  scratch_.Clear();
  rows_->Expect(scratch_.AddEncoded(histogram));
  rows_->AddSamples(level, scratch_.TakeSamples());
}

void ValueRecorder::Add(CellPlace place, absl::string_view histogram) {
  const std::string key = rows_->KeyOf(place);
  if (rows_->IsNew(place) && rows_->levels().BucketsJoined(place.level) == 1)
    return rows_->Write(key, place, histogram);
  rows_->Load(key, place, &scratch_);
  if (rows_->Expect(scratch_.AddEncoded(histogram))) rows_->Write(key, place, scratch_.Encode());
}

void ValueRecorder::AddLate(CellPlace place, const storage::v1::RecordedCell& cell) {
  api::Histogram given;
  if (!rows_->Expect(given.AddEncoded(cell.histogram()))) return;
  if (given.samples().empty()) return Add(place, cell.histogram());
  scratch_.Clear();
  for (int level = 0; level < place.level; ++level) {
    const uint64_t start_ms = rows_->levels().StartOf(level, cell.time_ms());
    if (start_ms < rows_->head().oldest_ms[level]) continue;
    const std::optional<OwnedRow> due = rows_->Read(CellKey(rows_->series(), start_ms, level));
    if (due.has_value() && !rows_->Expect(scratch_.AddEncoded(due->payload()))) return;
    scratch_.set_points("");
  }
  api::Histogram unseen;
  unseen.Describe(given.kind(), given.unit());
  for (const api::Sample sample : given.samples()) {
    if (scratch_.AddSample(sample)) unseen.AddSample(sample);
  }
  if (!unseen.empty()) Add(place, unseen.Encode());
}

void ValueRecorder::AddPiece(const storage::v1::LaneRun& run, absl::string_view packed) {
  if (!rows_->ok()) return;
  const absl::StatusOr<bool> is_late =
      IsFencedOff(rows_->scope(), rows_->series(), run, rows_->version(), rows_->batch());
  rows_->Note(is_late.status());
  std::vector<api::Sample> samples;
  if (is_late.value_or(true) || !rows_->Expect(api::UnpackSamples(packed, &samples))) return;
  if (!rows_->IsDue(rows_->levels().last(), samples.back().time_ms))
    rows_->AddSamples(rows_->levels().last(), std::move(samples));
  if (rows_->keeps_points()) rows_->head().NoteRun(run.lane(), run.run());
}

bool ValueRecorder::AddShare(const storage::v1::RecordedCell& point) {
  GaugeShares::Report report{point.stream(), point.share_start_ms(), point.time_ms(), {}};
  storage::v1::RunningTotal total;
  if (DecodeTotal(point.total(), &total) && api::IsRecordable(total.sum()))
    report.value = total.sum();
  const StreamLastPoint* const last_point = rows_->FindLastPoint(kSharesStream);
  GaugeShares shares(last_point == nullptr ? absl::string_view()
                                           : absl::string_view(last_point->total));
  if (rows_->keeps_points()) shares.ForgetAfterOutage(report);
  const std::optional<GaugeShares::Sum> sum = shares.Take(report);
  if (!sum.has_value()) return true;
  if (sum->is_guessed && rows_->keeps_points()) return false;
  const int level = rows_->levels().LevelFor(sum->time_ms, rows_->now_ms());
  const CellPlace place{rows_->levels().StartOf(level, sum->time_ms), level};
  const std::string key = rows_->KeyOf(place);
  rows_->Load(key, place, &scratch_);
  scratch_.Describe(api::MetricKind::kGauge, point.unit());
  if (sum->value.has_value()) {
    scratch_.Add(*sum->value, sum->time_ms);
  } else {
    NoteEnd(sum->time_ms, &scratch_);
  }
  rows_->Write(key, place, scratch_.Encode());
  rows_->SetLastPoint(last_point, kSharesStream, shares.NewestMs() * 1'000'000, shares.Encode());
  return true;
}

}  // namespace rasputin::kv
