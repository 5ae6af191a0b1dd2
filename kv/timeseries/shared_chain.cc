// See shared_chain.h.

#include "kv/timeseries/shared_chain.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "kv/timeseries/running_total.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

// This is over an hour of a sender that exports each second.
constexpr size_t kSharedPointsMax = 4096;

bool Falls(const std::optional<TotalPoint>& from, const TotalPoint& to) {
  return from.has_value() && !CanFollow(to.total, from->total);
}

// The mark is noted unless the chain has a newer one.
void OfferMark(StreamMark mark, SharedChain::FindMark find_mark, SharedChain::Dissolved* result) {
  const StreamMark* const stored = find_mark(mark.stream);
  if (stored == nullptr || stored->time_ns <= mark.time_ns)
    result->marks[mark.stream] = std::move(mark);
}

void OfferOwnMark(TotalPoint point, SharedChain::FindMark find_mark,
                  SharedChain::Dissolved* result) {
  const uint64_t stream = point.total.guest();
  point.total.clear_guest();
  if (stream != 0)
    OfferMark({stream, point.time_ns, point.total.SerializeAsString()}, find_mark, result);
}

}  // namespace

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
  while (points_.size() < kSharedPointsMax && !placer->is_full()) {
    const std::optional<TotalPoint> before =
        found.has_value() ? points_.emplace_back(*std::move(found)).before : SkipCounted(time_ns);
    found = before.has_value() ? placer->Find(last_.stream, before->time_ns) : std::nullopt;
    is_whole_ = !before.has_value() || (!found.has_value() && !SkipCounted(before->time_ns));
    if (is_whole_ || (time_ns < from_ns && !points_.empty())) break;
    time_ns = before->time_ns;
  }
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

bool SharedChain::Has(uint64_t stream) const {
  return std::ranges::any_of(
      points_, [stream](const auto& one) { return one.point.total.guest() == stream; });
}

bool SharedChain::IsOwnReset(const TotalPoint& point) const {
  const auto own = std::find_if(points_.rbegin(), points_.rend(), [&point](const auto& one) {
    return one.point.total.guest() == point.total.guest() && one.point.time_ns < point.time_ns;
  });
  return own != points_.rend() && !CanFollow(point.total, own->point.total);
}

// Idle senders have equal totals, which say nothing.
bool SharedChain::AlternatesAmong(size_t oldest) const {
  std::set<uint64_t> left;
  for (size_t i = 1; i < oldest; ++i) {
    const storage::v1::RunningTotal& before = points_[i - 1].point.total;
    const storage::v1::RunningTotal& total = points_[i].point.total;
    if (before.guest() == total.guest()) continue;
    if (left.contains(total.guest()) && HasGrown(total, before)) return true;
    left.insert(before.guest());
  }
  return false;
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
    if (!Move(points_[index], index == first && !is_whole_, find_mark, &result))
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

bool SharedChain::Move(const PointPlacer::Found& found, bool keeps_before, FindMark find_mark,
                       Dissolved* result) const {
  const uint64_t stream = found.point.total.guest();
  if (stream == 0 || !placer_->Void(last_.stream, found)) return false;
  TotalPoint point = found.point;
  point.total.clear_guest();
  const auto noted = result->marks.find(stream);
  PointPlacer::Neighbours around = placer_->Locate(
      stream, point.time_ns, noted == result->marks.end() ? find_mark(stream) : &noted->second);
  if (around.same.has_value()) return true;
  if (found.before.has_value() && (keeps_before || found.before->total.guest() == stream) &&
      (!around.before.has_value() || around.before->time_ns < found.before->time_ns)) {
    around.before = found.before;
    around.before->total.clear_guest();
  }
  result->has_baseline |= found.before.has_value() && !around.before.has_value() &&
                          point.role == PointRole::kOwn &&
                          HasGrown(point.total, storage::v1::RunningTotal::default_instance());
  OfferOwnMark(found.point, find_mark, result);
  return placer_->Insert(stream, std::move(point), around, found.place.level,
                         placer_->UnitOf(found.place));
}

void SharedChain::Close(FindMark find_mark, Dissolved* result) const {
  storage::v1::RunningTotal total;
  if (!DecodeTotal(last_.total, &total)) total.set_sum(0);
  OfferOwnMark({last_.time_ns, PointRole::kOwn, false, total}, find_mark, result);
  total.clear_guest();
  total.set_is_superseded(true);
  OfferMark({last_.stream, last_.time_ns, total.SerializeAsString()}, find_mark, result);
}

}  // namespace rasputin::kv
