// See shared_chain.h.

#include "kv/timeseries/shared_chain.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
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

bool Falls(const std::optional<TotalPoint>& from, const TotalPoint& to) {
  return from.has_value() && !CanFollow(to.total, from->total);
}

}  // namespace

bool ListGuests(absl::string_view points, std::vector<api::Mark>* marks) {
  return ForEachChain(points, [marks](const EncodedChain& chain) {
    if (!IsSharedChain(chain.stream)) return true;
    std::map<uint64_t, uint64_t> newest_ns;
    ChainReader reader(chain);
    for (const TotalPoint& point = reader.point(); reader.Next();) {
      if (point.counts() && point.total.guest() != 0)
        newest_ns[point.total.guest()] = point.time_ns;
    }
    for (const auto& [stream, time_ns] : newest_ns) marks->push_back({stream, time_ns, {}});
    return reader.ok();
  });
}

bool AddsReset(const TotalPoint& point, const PointPlacer::Neighbours& around) {
  if (!around.after.has_value()) return Falls(around.before, point);
  return int{Falls(around.before, point)} + int{Falls(point, *around.after)} >
         int{Falls(around.before, *around.after)};
}

bool Contradicts(const TotalPoint& point, const PointPlacer::Neighbours& around) {
  const auto is_other = [&point](const std::optional<TotalPoint>& neighbour) {
    return neighbour.has_value() && neighbour->total.guest() != point.total.guest();
  };
  if (is_other(around.same)) return Falls(around.same, point) || Falls(point, *around.same);
  return AddsReset(point, around) && ((is_other(around.before) && Falls(around.before, point)) ||
                                      (is_other(around.after) && Falls(point, *around.after)));
}

SharedChain::SharedChain(PointPlacer* placer, StreamMark last, uint64_t from_ns)
    : placer_(placer), last_(std::move(last)) {
  uint64_t time_ns = last_.time_ns;
  std::optional<PointPlacer::Found> found = placer->Find(last_.stream, time_ns);
  for (size_t load = 0;
       work_ < kSharedPointsMax && load < kSharedLoadMax && placer->load() < kSharedCellsLoadMax;
       ++work_) {
    if (found.has_value()) load += LoadOfPoint(found->point.total);
    const std::optional<TotalPoint> before =
        found.has_value() ? points_.emplace_back(*std::move(found)).before : SkipCounted(time_ns);
    found = before.has_value() ? placer->Find(last_.stream, before->time_ns) : std::nullopt;
    is_whole_ = !before.has_value() || (!found.has_value() && !SkipCounted(before->time_ns));
    if (is_whole_ || (time_ns < from_ns && !points_.empty())) break;
    time_ns = before->time_ns;
  }
  work_ += placer->load() / kCellLoadLikeAPoint;
  std::ranges::reverse(points_);
}

// A full cell has counted some points without keeping them. None of them follows another stream's.
std::optional<TotalPoint> SharedChain::SkipCounted(uint64_t time_ns) const {
  const std::optional<TotalPoint> same = placer_->FindSame(last_.stream, time_ns).same;
  if (time_ns <= 1 || (same.has_value() && same->is_void())) return std::nullopt;
  PointPlacer::Neighbours around = placer_->Locate(last_.stream, time_ns - 1, &last_);
  std::optional<TotalPoint>& before = around.same.has_value() ? around.same : around.before;
  if (!before.has_value() || before->is_void() || before->time_ns >= time_ns) return std::nullopt;
  return std::move(before);
}

bool SharedChain::Reaches(uint64_t time_ns) const {
  return is_whole_ || (!points_.empty() && points_.front().point.time_ns <= time_ns);
}

size_t SharedChain::FindFirstJoin() const {
  size_t index = 0;
  while (index + 1 < points_.size() &&
         points_[index].point.total.guest() == points_[index + 1].point.total.guest())
    ++index;
  return index;
}

std::optional<SharedChain::Dissolved> SharedChain::Dissolve(FindMark find_mark) const {
  Dissolved result;
  // The point of which the chain has only a copy may be deleted, and its stream goes on from it.
  if (is_whole_ && !points_.empty() && points_.front().before.has_value())
    OfferOwnMark(*points_.front().before, find_mark, &result);
  const size_t first = is_whole_ ? 0 : FindFirstJoin();
  for (size_t index = first; index < points_.size(); ++index) {
    if (!Move(points_[index], is_whole_ ? nullptr : &points_[first], find_mark, &result))
      return std::nullopt;
  }
  Close(find_mark, &result);
  return result;
}

std::optional<SharedChain::Dissolved> SharedChain::DissolveMarks(FindMark find_mark) const {
  const auto is_join = [](const PointPlacer::Found& one) {
    return one.before.has_value() && one.before->total.guest() != one.point.total.guest();
  };
  if (std::ranges::any_of(points_, is_join)) return std::nullopt;
  Dissolved result;
  Close(find_mark, &result);
  return result;
}

bool SharedChain::Move(const PointPlacer::Found& found, const PointPlacer::Found* boundary,
                       FindMark find_mark, Dissolved* result) const {
  const uint64_t stream = found.point.total.guest();
  if (stream == 0 || !placer_->Void(last_.stream, found)) return false;
  TotalPoint point = found.point;
  point.total.clear_guest();
  const auto noted = result->marks.find(stream);
  const StreamMark* mark = noted == result->marks.end() ? find_mark(stream) : &noted->second;
  storage::v1::RunningTotal left;
  if (mark != nullptr && mark->time_ns >= point.time_ns && DecodeTotal(mark->total, &left) &&
      left.is_superseded())
    mark = nullptr;
  PointPlacer::Neighbours around = placer_->Locate(stream, point.time_ns, mark);
  // A fill repeats a roll-up in any order, so another cell with this point may be about to go.
  if (around.same.has_value()) {
    const std::optional<PointPlacer::Found> same = placer_->Find(stream, point.time_ns);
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
  OfferOwnMark(found.point, find_mark, result);
  return placer_->Insert(stream, std::move(point), around, found.place.level,
                         placer_->UnitOf(found.place));
}

// The mark with which a stream has left this chain names a point that is about to move.
void SharedChain::OfferOwnMark(TotalPoint point, FindMark find_mark, Dissolved* result) const {
  const uint64_t stream = point.total.guest();
  if (stream == 0 || point.total.is_superseded()) return;
  const StreamMark* const stored = find_mark(stream);
  storage::v1::RunningTotal total;
  if (stored != nullptr && stored->time_ns > point.time_ns &&
      (stored->time_ns > last_.time_ns || !DecodeTotal(stored->total, &total) ||
       !total.is_superseded()))
    return;
  point.total.clear_guest();
  result->marks[stream] = {stream, point.time_ns, point.total.SerializeAsString()};
}

void SharedChain::Close(FindMark find_mark, Dissolved* result) const {
  storage::v1::RunningTotal total;
  if (!DecodeTotal(last_.total, &total)) total.set_sum(0);
  OfferOwnMark({last_.time_ns, PointRole::kOwn, false, total}, find_mark, result);
  const StreamMark* const stored = find_mark(last_.stream);
  if (stored != nullptr && stored->time_ns > last_.time_ns) return;
  total.clear_guest();
  total.set_is_superseded(true);
  result->marks[last_.stream] = {last_.stream, last_.time_ns, total.SerializeAsString()};
}

}  // namespace rasputin::kv
