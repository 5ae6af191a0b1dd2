// See replay_shared_chain.h.

#include "kv/timeseries/replay_shared_chain.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "kv/timeseries/cell_chains.h"
#include "kv/timeseries/running_total.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

// This is over an hour of a sender that exports each second.
constexpr size_t kSharedPointsMax = 4096;
// These bound the memory of the decoded points, and that of their cells with all other chains.
constexpr size_t kSharedLoadMax = 2 << 20;
constexpr size_t kSharedCellsLoadMax = 32 << 20;
constexpr size_t kCellLoadLikeAPoint = 4096;

}  // namespace

bool Contradicts(const TotalPoint& point, const PointPlacer::Neighbours& around) {
  const auto is_other = [&point](const std::optional<TotalPoint>& neighbour) {
    return neighbour.has_value() && neighbour->total.guest() != point.total.guest();
  };
  if (is_other(around.same)) return Falls(around.same, point) || Falls(point, *around.same);
  return AddsReset(point, around) && ((is_other(around.before) && Falls(around.before, point)) ||
                                      (is_other(around.after) && Falls(point, *around.after)));
}

ReplaySharedChain::ReplaySharedChain(PointPlacer* placer, StreamLastPoint last, uint64_t from_ns)
    : placer_(placer), last_(std::move(last)) {
  uint64_t time_ns = last_.time_ns;
  std::optional<Found> found = Find(last_.stream, time_ns);
  for (size_t load = 0;
       work_ < kSharedPointsMax && load < kSharedLoadMax && placer->load() < kSharedCellsLoadMax;
       ++work_) {
    if (found.has_value()) load += LoadOfPoint(found->point.total);
    const std::optional<TotalPoint> before =
        found.has_value() ? points_.emplace_back(*std::move(found)).before : SkipCounted(time_ns);
    found = before.has_value() ? Find(last_.stream, before->time_ns) : std::nullopt;
    is_whole_ = !before.has_value() || (!found.has_value() && !SkipCounted(before->time_ns));
    if (is_whole_ || (time_ns < from_ns && !points_.empty())) break;
    time_ns = before->time_ns;
  }
  work_ += placer->load() / kCellLoadLikeAPoint;
  std::ranges::reverse(points_);
}

std::optional<ReplaySharedChain::Found> ReplaySharedChain::Find(uint64_t stream,
                                                                uint64_t time_ns) const {
  for (int level = 0; level < placer_->levels().size(); ++level) {
    const CellPlace place{placer_->levels().StartOf(level, time_ns / kPointNsPerMs), level};
    const PointChain* const chain = placer_->Open(place).chains.Find(stream);
    if (chain == nullptr) continue;
    const auto point = FirstFrom(*chain, time_ns);
    if (point == chain->end() || point->time_ns != time_ns || !point->counts()) continue;
    Found found{*point, std::nullopt, place};
    if (point != chain->begin()) found.before = *std::prev(point);
    return found;
  }
  return std::nullopt;
}

bool ReplaySharedChain::Void(uint64_t stream, const Found& found) const {
  TotalPoint point = {found.point.time_ns, PointRole::kUncounted, false, found.point.total};
  point.total.clear_guest();
  point.total.set_is_superseded(true);
  PointPlacer::Cell& cell = placer_->Open(found.place);
  // The next point may no longer be a step either.
  const size_t load = 2 * LoadOfPoint(point.total);
  if (!cell.chains.HasRoom(load, CellChains::kLoadMax)) return false;
  cell.chains.Put(stream, std::move(point), load);
  cell.is_changed = true;
  return true;
}

// A full cell has counted some points without keeping them. None of them follows another stream's.
std::optional<TotalPoint> ReplaySharedChain::SkipCounted(uint64_t time_ns) const {
  const std::optional<TotalPoint> same = placer_->FindSame(last_.stream, time_ns).same;
  if (time_ns <= 1 || (same.has_value() && same->is_void())) return std::nullopt;
  PointPlacer::Neighbours around = placer_->Locate(last_.stream, time_ns - 1, &last_);
  std::optional<TotalPoint>& before = around.same.has_value() ? around.same : around.before;
  if (!before.has_value() || before->is_void() || before->time_ns >= time_ns) return std::nullopt;
  return std::move(before);
}

bool ReplaySharedChain::Reaches(uint64_t time_ns) const {
  return is_whole_ || (!points_.empty() && points_.front().point.time_ns <= time_ns);
}

size_t ReplaySharedChain::FindFirstJoin() const {
  size_t index = 0;
  while (index + 1 < points_.size() &&
         points_[index].point.total.guest() == points_[index + 1].point.total.guest())
    ++index;
  return index;
}

std::optional<ReplaySharedChain::Dissolved> ReplaySharedChain::Dissolve(
    FindLastPoint find_last_point) const {
  Dissolved result;
  // The point of which the chain has only a copy may be deleted, and its stream goes on from it.
  if (is_whole_ && !points_.empty() && points_.front().before.has_value())
    OfferOwnLastPoint(*points_.front().before, find_last_point, &result);
  const size_t first = is_whole_ ? 0 : FindFirstJoin();
  for (size_t index = first; index < points_.size(); ++index) {
    if (!Move(points_[index], is_whole_ ? nullptr : &points_[first], find_last_point, &result))
      return std::nullopt;
  }
  Close(find_last_point, &result);
  return result;
}

std::optional<ReplaySharedChain::Dissolved> ReplaySharedChain::DissolveLastPoints(
    FindLastPoint find_last_point) const {
  const auto is_join = [](const Found& one) {
    return one.before.has_value() && one.before->total.guest() != one.point.total.guest();
  };
  if (std::ranges::any_of(points_, is_join)) return std::nullopt;
  Dissolved result;
  Close(find_last_point, &result);
  return result;
}

bool ReplaySharedChain::Move(const Found& found, const Found* boundary,
                             FindLastPoint find_last_point, Dissolved* result) const {
  const uint64_t stream = found.point.total.guest();
  if (stream == 0 || !Void(last_.stream, found)) return false;
  TotalPoint point = found.point;
  point.total.clear_guest();
  const auto noted = result->last_points.find(stream);
  const StreamLastPoint* last_point =
      noted == result->last_points.end() ? find_last_point(stream) : &noted->second;
  storage::v1::RunningTotal left;
  if (last_point != nullptr && last_point->time_ns >= point.time_ns &&
      DecodeTotal(last_point->total, &left) && left.is_superseded())
    last_point = nullptr;
  PointPlacer::Neighbours around = placer_->Locate(stream, point.time_ns, last_point);
  // A fill repeats a roll-up in any order, so another cell with this point may be about to go.
  if (around.same.has_value()) {
    const std::optional<Found> same = Find(stream, point.time_ns);
    return same.has_value() && same->place.level == found.place.level;
  }
  const bool follows_own = found.before.has_value() && found.before->total.guest() == stream &&
                           !found.before->total.is_superseded();
  if (found.before.has_value() && (&found == boundary || follows_own) &&
      (!around.before.has_value() || around.before->time_ns < found.before->time_ns))
    around.before = found.before;
  // The stream's previous point stays in the chain, which has counted up to the boundary.
  if (!around.before.has_value() && boundary != nullptr && left.first_left_ms() != 0 &&
      left.first_left_ms() <= boundary->point.time_ms() && !Falls(boundary->point, point))
    around.before = boundary->point;
  if (around.before.has_value()) around.before->total.clear_guest();
  result->has_baseline |= found.before.has_value() && !around.before.has_value() &&
                          point.role == PointRole::kOwn &&
                          HasGrown(point.total, storage::v1::RunningTotal::default_instance());
  OfferOwnLastPoint(found.point, find_last_point, result);
  return placer_->Insert(stream, std::move(point), around, found.place.level,
                         placer_->Open(found.place).rest.unit());
}

// The last point with which a stream has left this chain names a point that is about to move.
void ReplaySharedChain::OfferOwnLastPoint(TotalPoint point, FindLastPoint find_last_point,
                                          Dissolved* result) const {
  const uint64_t stream = point.total.guest();
  if (stream == 0 || point.total.is_superseded()) return;
  const StreamLastPoint* const stored = find_last_point(stream);
  storage::v1::RunningTotal total;
  if (stored != nullptr && stored->time_ns > point.time_ns &&
      (stored->time_ns > last_.time_ns || !DecodeTotal(stored->total, &total) ||
       !total.is_superseded()))
    return;
  point.total.clear_guest();
  result->last_points[stream] = {stream, point.time_ns, point.total.SerializeAsString()};
}

void ReplaySharedChain::Close(FindLastPoint find_last_point, Dissolved* result) const {
  storage::v1::RunningTotal total;
  if (!DecodeTotal(last_.total, &total)) total.set_sum(0);
  OfferOwnLastPoint({last_.time_ns, PointRole::kOwn, false, total}, find_last_point, result);
  const StreamLastPoint* const stored = find_last_point(last_.stream);
  if (stored != nullptr && stored->time_ns > last_.time_ns) return;
  total.clear_guest();
  total.set_is_superseded(true);
  result->last_points[last_.stream] = {last_.stream, last_.time_ns, total.SerializeAsString()};
}

}  // namespace rasputin::kv
