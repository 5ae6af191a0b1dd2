// See series_editor.h. This part joins restored streams to those of live senders [C-57].

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/cell_reader.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/point_placer.h"
#include "kv/timeseries/running_total.h"
#include "kv/timeseries/series_editor.h"
#include "kv/timeseries/shared_chain.h"

namespace rasputin::kv {
namespace {

// No older stream counts from zero, unless its totals say so.
constexpr uint64_t kYoungStreamNs = uint64_t{3'600'000} * kPointNsPerMs;

}  // namespace

std::vector<SeriesEditor::SavedPoint> SeriesEditor::DecodeSaved(
    const std::vector<api::Mark>& marks) {
  std::vector<SavedPoint> saved;
  std::multiset<uint32_t> lineages;
  for (const api::Mark& mark : marks) {
    SavedPoint one{mark.stream, {mark.time_ns, PointRole::kOwn, false, {}}};
    if (mark.stream == 0 || mark.time_ns == 0 || !DecodeTotal(mark.state, &one.point.total))
      continue;
    if (!one.is_shared()) {
      if (one.point.total.is_superseded()) continue;
      one.point.total.set_guest(mark.stream);
    }
    lineages.insert(one.point.total.lineage());
    saved.push_back(std::move(one));
  }
  for (SavedPoint& one : saved) {
    const auto [first, end] = lineages.equal_range(one.point.total.lineage());
    one.has_relative = !one.is_shared() && std::next(first) != end;
  }
  return saved;
}

const SeriesEditor::FirstPoints& SeriesEditor::ListFirstPoints(uint64_t from_ns) {
  if (first_points_.has_value()) return *first_points_;
  FirstPoints& firsts = first_points_.emplace();
  std::set<uint64_t> seen;
  const auto add = [&](const EncodedChain& chain) {
    if (chain.stream != ChainOfLineage(static_cast<uint32_t>(chain.stream >> 32)) ||
        !seen.insert(chain.stream).second)
      return true;
    ChainReader reader(chain);
    const TotalPoint& point = reader.point();
    if (reader.Next() && point.role == PointRole::kFromZero) firsts.from_zero.push_back(point);
    while (!point.counts() && reader.Next()) continue;
    if (point.counts()) firsts.chains.emplace(point.total.guest(), chain.stream);
    return reader.ok();
  };
  if (!exists_) return firsts;
  ForEachCell(levels_.StartOf(levels_.last(), from_ns / kPointNsPerMs),
              [&](absl::string_view, const RowView& row) {
                api::EncodedCell cell;
                return Expect(api::SplitCell(row.payload, &cell) && ForEachChain(cell.points, add));
              });
  return firsts;
}

uint64_t SeriesEditor::FindSharedChain(const SavedPoint& saved) {
  const uint32_t lineage = saved.point.total.lineage();
  if (lineage != 0) return ChainOfLineage(lineage);
  const StreamMark* const own = FindMark(saved.chain);
  if (own != nullptr && own->time_ns > saved.point.time_ns) return 0;
  const auto& chains = ListFirstPoints(saved.point.time_ns).chains;
  const auto found = chains.find(saved.chain);
  return found == chains.end() ? 0 : found->second;
}

// Below cluster version 11, a mark had no lineage, so nothing relates it to a renamed stream.
bool SeriesEditor::MayBeCountedAgain(const SavedPoint& saved, const std::vector<SavedPoint>& all) {
  const TotalPoint& point = saved.point;
  const StreamMark* const own = FindMark(saved.chain);
  if ((own != nullptr && own->time_ns > point.time_ns) ||
      std::ranges::find(scratch_.marks(), saved.chain, &api::Mark::stream) ==
          scratch_.marks().end() ||
      !HasGrown(point.total, storage::v1::RunningTotal::default_instance()))
    return false;
  return std::ranges::any_of(ListFirstPoints(point.time_ns).from_zero, [&](const TotalPoint& live) {
    const uint64_t stream = live.total.guest();
    return live.time_ns > point.time_ns &&
           (live.time_ns <= point.time_ns + kYoungStreamNs || live.total.counts_first_total()) &&
           CanFollow(live.total, point.total) && FindMark(stream) == nullptr &&
           std::ranges::find(all, stream, &SavedPoint::chain) == all.end();
  });
}

bool SeriesEditor::PlanFill(std::vector<SavedPoint>* all) {
  const auto fits = [&](SavedPoint& saved) {
    if (placer_.has_value() && placer_->is_full()) FlushPoints();
    const TotalPoint& point = saved.point;
    saved.shared = FindSharedChain(saved);
    if (saved.shared == 0) return !MayBeCountedAgain(saved, *all);
    const StreamMark* const found = FindMark(saved.shared);
    if (found == nullptr || found->time_ns <= point.time_ns) return true;
    const StreamMark newest = *found;
    const std::optional<TotalPoint> next = Placer().FindNext(saved.shared, point.time_ns + 1).after;
    if (!next.has_value()) return true;
    saved.leads_on = next->total.guest() == point.total.guest();
    if (saved.leads_on) return true;
    if (!saved.is_shared() && (IsClosed(newest) || HasLivingRelative(saved, *all))) return true;
    saved.leads_on = !point.total.is_superseded();
    saved.is_contradicted = !saved.leads_on || !CanFollow(next->total, point.total);
    if (!saved.is_contradicted) return true;
    if (IsClosed(newest)) return point.total.is_superseded();
    return SharedChain(&Placer(), newest, point.time_ns).Reaches(next->time_ns);
  };
  const bool is_possible = std::ranges::all_of(*all, fits);
  FlushPoints();
  return is_possible;
}

// A mark of the series may be that of an earlier cell, whose stream this cell has superseded.
bool SeriesEditor::HasLivingRelative(const SavedPoint& saved, const std::vector<SavedPoint>& all) {
  const auto is_living = [&](const StreamMark& mark) {
    return mark.stream != saved.shared && mark.stream != saved.chain &&
           DecodeTotal(mark.total, &total_before_) && !total_before_.is_superseded() &&
           total_before_.lineage() == saved.point.total.lineage() &&
           std::ranges::find(scratch_.marks(), mark.stream, &api::Mark::stream) ==
               scratch_.marks().end() &&
           std::ranges::find(all, mark.stream, &SavedPoint::chain) == all.end();
  };
  return saved.has_relative || SearchMarks(is_living, kRelativeRowsMax).has_value();
}

bool SeriesEditor::LinkRestored(uint64_t chain, TotalPoint point) {
  if (placer_.has_value() && placer_->is_full()) FlushPoints();
  const StreamMark* const newest = FindMark(chain);
  if (newest == nullptr || newest->time_ns <= point.time_ns) return true;
  const auto around = Placer().FindNext(chain, point.time_ns + 1);
  // A roll-up has dropped that point, and the restored cell is about to be deleted.
  if (!around.after.has_value() || around.after->follows_thinned) return true;
  if (around.after->total.guest() == 0) point.total.clear_guest();
  return (around.before.has_value() && around.before->time_ns >= point.time_ns) ||
         Placer().Link(chain, point, around);
}

// A void point has the time of the one that it replaces.
void SeriesEditor::RestoreMark(const StreamMark& mark) {
  const StreamMark* const found = FindMark(mark.stream);
  if (found == nullptr || found->time_ns < mark.time_ns ||
      (found->time_ns == mark.time_ns && keeps_points_ && IsClosed(mark)))
    SetMark(found, mark.stream, mark.time_ns, mark.total);
}

bool SeriesEditor::JoinLiveStreams(const SavedPoint& saved) {
  const TotalPoint& point = saved.point;
  const bool is_void = point.total.is_superseded();
  if (!is_void && !(saved.is_shared() && fills_) && !LinkRestored(saved.chain, point)) return false;
  if (saved.leads_on && !LinkRestored(saved.shared, point)) return false;
  const StreamMark* const found = saved.shared == 0 ? nullptr : FindMark(saved.shared);
  if (found == nullptr) return true;
  const StreamMark newest = *found;
  const auto dissolve = [this](StreamMark last, uint64_t from_ns) {
    FlushPoints();
    return Dissolve(SharedChain(&Placer(), std::move(last), from_ns)).has_value();
  };
  if (!IsClosed(newest)) {
    return !saved.is_contradicted ||
           dissolve(newest, is_void ? point.time_ns : FinalBefore(point.time_ns));
  }
  if (!saved.is_shared() || is_void) return true;
  // The live senders have dissolved the chain, which would have taken such recent points with it.
  if (const uint64_t from_ns = FinalBefore(newest.time_ns); point.time_ns >= from_ns)
    return dissolve({saved.shared, point.time_ns, point.total.SerializeAsString()}, from_ns);
  const uint64_t stream = point.total.guest();
  if (stream == 0) return true;
  TotalPoint own = point;
  own.total.clear_guest();
  RestoreMark({stream, own.time_ns, own.total.SerializeAsString()});
  return LinkRestored(stream, std::move(own));
}

}  // namespace rasputin::kv
