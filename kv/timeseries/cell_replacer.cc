// See cell_replacer.h.

#include "kv/timeseries/cell_replacer.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "api/timeseries/cell_reader.h"
#include "api/timeseries/packed_samples.h"
#include "kv/timeseries/cell_chains.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/point_placer.h"
#include "kv/timeseries/running_total.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

// A stream that counts from zero is no older, unless its totals say so.
constexpr uint64_t kFromZeroAgeMaxNs = uint64_t{3'600'000} * kPointNsPerMs;

}  // namespace

bool CellReplacer::Replace(CellPlace place, absl::string_view histogram, bool joins) {
  const std::string key = rows_->KeyOf(place);
  if (histogram.empty()) {
    rows_->Delete(key);
    return true;
  }
  std::vector<api::Sample> kept;
  CellChains chains;
  if (joins) {
    rows_->Load(key, place, &scratch_);
    kept = scratch_.TakeSamples();
    chains.Add(scratch_.points());
  }
  scratch_.Clear();
  if (!rows_->Expect(scratch_.Join(rows_->levels().BucketsJoined(place.level)) &&
                     scratch_.AddEncoded(histogram)))
    return true;
  std::vector<api::LastPoint> last_points = rows_->ListLastPoints(scratch_);
  std::erase_if(last_points,
                [](const api::LastPoint& last_point) { return last_point.stream == 0; });
  if (chains.load() > 0) {
    chains.Add(scratch_.points());
    scratch_.set_points(chains.Encode());
    if (!rows_->Expect(chains.ok()) || chains.load() > api::kPointsBytesMax) return false;
  }
  SeriesHead& head = rows_->head();
  if (scratch_.is_packed()) {
    api::MergeSamples(scratch_.samples(), &kept);
    if (kept.size() <= api::kPackedSamplesMax) scratch_.AddPacked(kept);
    head.packed_until_ms = std::max(head.packed_until_ms, scratch_.samples().back().time_ms);
  }
  rows_->Write(key, place, scratch_.Encode());
  head.is_by_identity |= !last_points.empty();
  for (const api::LastPoint& last_point : last_points) {
    const StreamLastPoint* const found = rows_->FindLastPoint(last_point.stream);
    if (found == nullptr || found->time_ns < last_point.time_ns)
      rows_->SetLastPoint(found, last_point.stream, last_point.time_ns, last_point.state);
  }
  bool is_joined = true;
  for (const api::LastPoint& last_point : last_points) is_joined &= !joins || Link(last_point);
  rows_->FlushPoints();
  return is_joined;
}

bool CellReplacer::Link(const api::LastPoint& saved) {
  rows_->FlushPointsIfMany();
  const StreamLastPoint* const newest = rows_->FindLastPoint(saved.stream);
  TotalPoint point{saved.time_ns, PointRole::kCopy, false, {}};
  if (newest == nullptr || newest->time_ns <= saved.time_ns || saved.time_ns == 0 ||
      !DecodeTotal(saved.state, &point.total) || point.total.is_superseded())
    return true;
  const PointPlacer::Neighbours around = rows_->Placer().FindNext(saved.stream, saved.time_ns + 1);
  // A roll-up has dropped that point, and the restored cell is about to be deleted.
  if (!around.after.has_value() || around.after->follows_thinned) return true;
  return (around.before.has_value() && around.before->time_ns >= saved.time_ns) ||
         rows_->Placer().Link(saved.stream, point, around);
}

bool CellReplacer::MayOverlapLiveStream(absl::string_view histogram) {
  scratch_.Clear();
  if (!rows_->head().is_by_identity || histogram.empty() ||
      !rows_->Expect(scratch_.AddEncoded(histogram)))
    return false;
  storage::v1::RunningTotal total;
  return std::ranges::any_of(
      rows_->ListLastPoints(scratch_), [&](const api::LastPoint& last_point) {
        return DecodeTotal(last_point.state, &total) && total.lineage() != 0 &&
               last_point.time_ns > FindLiveBeginning();
      });
}

uint64_t CellReplacer::FindLiveBeginning() {
  if (std::exchange(searched_series_, rows_->series()) == rows_->series()) return live_from_ns_;
  live_from_ns_ = ~uint64_t{0};
  const auto add = [this](const EncodedChain& chain) {
    ChainReader reader(chain);
    const TotalPoint& first = reader.point();
    if (!reader.Next() || first.total.lineage() != 0) return reader.ok();
    uint64_t from_ns = first.time_ns;
    if (first.role == PointRole::kFromZero)
      from_ns -= first.total.counts_first_total() ? from_ns : std::min(from_ns, kFromZeroAgeMaxNs);
    live_from_ns_ = std::min(live_from_ns_, from_ns);
    return true;
  };
  rows_->ForEachCell(0, [&](absl::string_view, const RowView& row) {
    api::EncodedCell cell;
    return (row.is_filled && !row.is_shared) ||
           rows_->Expect(api::SplitCell(row.payload, &cell) && ForEachChain(cell.points, add));
  });
  return live_from_ns_;
}

}  // namespace rasputin::kv
