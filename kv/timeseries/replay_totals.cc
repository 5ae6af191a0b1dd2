// See replay_totals.h.

#include "kv/timeseries/replay_totals.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "kv/timeseries/running_total.h"

namespace rasputin::kv {
namespace {

// The times of the things in one scrape differ by less.
constexpr uint64_t kOneScrapeNs = 5 * kPointNsPerMs;
// A command that has read this many points, in some tenths of a second, leaves further chains to
// the senders' next exports.
constexpr size_t kDissolvingWorkMax = 20'000;

bool LosesValuesIfFirst(const storage::v1::RecordedCell& cell,
                        const storage::v1::RunningTotal& total) {
  return cell.may_be_counted() && total.native().empty() &&
         HasGrown(total, storage::v1::RunningTotal::default_instance());
}

}  // namespace

bool ReplayTotals::Record(CellPlace place, const storage::v1::RecordedCell& cell) {
  if (rows_->keeps_points() || HasSharedChain(cell)) return KeepPoint(place, cell);
  rows_->FlushPoints();
  return CountPoint(place, cell, /*may_continue=*/true);
}

bool ReplayTotals::HasSharedChain(const storage::v1::RecordedCell& cell) {
  return DecodeTotal(cell.total(), &total_) && total_.lineage() != 0 &&
         rows_->FindLastPoint(ChainOfSender(total_.lineage())) != nullptr;
}

bool ReplayTotals::IsClosed(const StreamLastPoint& last_point) {
  return DecodeTotal(last_point.total, &total_before_) && total_before_.is_superseded();
}

std::optional<uint64_t> ReplayTotals::ChooseChain(const TotalPoint& point,
                                                  const storage::v1::RecordedCell& cell) {
  const uint64_t stream = point.total.guest();
  const uint64_t shared = ChainOfSender(point.total.lineage());
  if (shared == 0) return stream;
  const bool is_one_of_many = !cell.is_of_sdk() && IsOneOfMany(point);
  const StreamLastPoint* const newest = rows_->FindLastPoint(shared);
  if (newest == nullptr) return ChooseFirstChain(point);
  const bool is_late = point.time_ns <= newest->time_ns;
  if (IsClosed(*newest)) return GoApart(point, newest->time_ns, cell.place());
  const bool is_last_guest = total_before_.guest() == stream;
  if (!is_late && is_last_guest && !is_one_of_many) return shared;
  const StreamLastPoint last = *newest;
  const PointPlacer::Neighbours around = rows_->Placer().Locate(shared, point.time_ns, &last);
  if (is_late && !around.same.has_value() && !around.after.has_value()) {
    // Below cluster version 14, each stream had a last point of its own.
    const StreamLastPoint* const own = rows_->FindLastPoint(stream);
    if (own != nullptr && own->time_ns >= point.time_ns && !IsClosed(*own)) return stream;
    const std::optional<StreamLastPoint> earlier =
        FindRelative(shared, point.total.lineage(), &total_before_);
    if (earlier.has_value() && earlier->time_ns >= point.time_ns) return std::nullopt;
  }
  if (!is_one_of_many && !Contradicts(point, around)) return shared;
  if (!is_one_of_many && !around.same.has_value()) {
    const bool is_too_high =
        !around.before.has_value() || CanFollow(point.total, around.before->total);
    if (is_too_high && Doubt(point, last)) return std::nullopt;
    const StreamLastPoint* const own = rows_->FindLastPoint(stream);
    const bool is_reset = own != nullptr && own->time_ns < point.time_ns &&
                          DecodeTotal(own->total, &total_) && !CanFollow(point.total, total_);
    if (is_reset) return shared;
  }
  const uint64_t time_ns = std::min(point.time_ns, last.time_ns);
  if (!Part(last, FinalBefore(time_ns), time_ns, cell.place())) return std::nullopt;
  return GoApart(point, last.time_ns, cell.place());
}

// A stream from below cluster version 14 keeps its own chain until a relative continues it.
std::optional<uint64_t> ReplayTotals::ChooseFirstChain(const TotalPoint& point) {
  const uint64_t stream = point.total.guest();
  const uint32_t sender_identity = point.total.lineage();
  const StreamLastPoint* const own = rows_->FindLastPoint(stream);
  const bool is_known = own != nullptr;
  if (is_known && !IsClosed(*own)) return stream;
  storage::v1::RunningTotal other;
  const std::optional<StreamLastPoint> relative = FindRelative(stream, sender_identity, &other);
  if (!relative.has_value()) return is_known ? stream : ChainOfSender(sender_identity);
  if (point.time_ns <= relative->time_ns) {
    const bool may_be_counted = point.time_ns < relative->time_ns && CanFollow(other, point.total);
    return is_known || may_be_counted ? std::nullopt : std::optional(stream);
  }
  if (!CanFollow(point.total, other)) return stream;
  other.set_guest(relative->stream);
  rows_->SetLastPoint(nullptr, ChainOfSender(sender_identity), relative->time_ns,
                      other.SerializeAsString());
  return ChainOfSender(sender_identity);
}

// The points that have stayed in the shared chain have counted all growth between them.
std::optional<uint64_t> ReplayTotals::ChooseBesideClosed(const TotalPoint& point) {
  const uint64_t shared = ChainOfSender(point.total.lineage());
  const PointPlacer::Neighbours around = rows_->Placer().FindNext(shared, point.time_ns);
  const std::optional<TotalPoint>& next = around.same.has_value() ? around.same : around.after;
  if (!next.has_value() || !next->counts()) return point.total.guest();
  const bool fits = !Contradicts(point, around);
  if (next->total.guest() == point.total.guest() && fits) return shared;
  const bool may_be_counted = fits && (around.before.has_value() || around.same.has_value());
  return may_be_counted || next->total.guest() == point.total.guest()
             ? std::nullopt
             : std::optional(point.total.guest());
}

// A clock that was set back puts high totals before lower ones, but only until it has caught up.
bool ReplayTotals::Doubt(const TotalPoint& point, const StreamLastPoint& newest) {
  const uint64_t stream = point.total.guest();
  if (DecodeTotal(newest.total, &total_) && total_.guest() == stream) return true;
  const StreamLastPoint* const own = rows_->FindLastPoint(stream);
  if (own == nullptr || !DecodeTotal(own->total, &total_)) return false;
  if (total_.doubted_until_ms() != 0 || own->time_ns >= point.time_ns)
    return point.time_ms() <= std::max(total_.doubted_until_ms(), own->time_ns / kPointNsPerMs);
  total_.set_doubted_until_ms(newest.time_ns / kPointNsPerMs);
  rows_->SetLastPoint(own, stream, own->time_ns, total_.SerializeAsString());
  return true;
}

// However long the stream was away, the one that has followed it was another sender.
std::optional<uint64_t> ReplayTotals::GoApart(const TotalPoint& point, uint64_t closed_ns,
                                              uint32_t place) {
  const uint64_t stream = point.total.guest();
  const uint64_t shared = ChainOfSender(point.total.lineage());
  const StreamLastPoint* const own = rows_->FindLastPoint(stream);
  if (own != nullptr && own->time_ns < point.time_ns && IsClosed(*own)) {
    const std::optional<TotalPoint> next = rows_->Placer().FindNext(shared, own->time_ns + 1).after;
    if (next.has_value() && next->total.guest() != stream && next->time_ns < point.time_ns &&
        !Part({shared, next->time_ns, next->total.SerializeAsString()}, next->time_ns,
              next->time_ns, place))
      return std::nullopt;
  }
  return point.time_ns <= closed_ns ? ChooseBesideClosed(point) : stream;
}

bool ReplayTotals::Part(StreamLastPoint last, uint64_t from_ns, uint64_t needed_ns,
                        uint32_t place) {
  if (dissolving_work_ > kDissolvingWorkMax) return false;
  const std::optional<ReplaySharedChain::Dissolved> dissolved =
      Dissolve(std::move(last), from_ns, needed_ns);
  if (dissolved.has_value() && dissolved->has_baseline) baselines_->push_back(place);
  return dissolved.has_value();
}

void ReplayTotals::NoteGuests(uint64_t chain, uint64_t time_ns, const std::string& total) {
  const StreamLastPoint* const newest = rows_->FindLastPoint(chain);
  storage::v1::RunningTotal last;
  storage::v1::RunningTotal added;
  if (newest == nullptr || !DecodeTotal(newest->total, &last) || !DecodeTotal(total, &added) ||
      last.guest() == added.guest() || last.is_superseded())
    return;
  const bool is_late = time_ns < newest->time_ns;
  NoteLeaving(is_late ? time_ns : newest->time_ns, std::move(is_late ? added : last));
}

// Such last points stay out of the head, which the shared chain needs for each point.
void ReplayTotals::NoteLeaving(uint64_t time_ns, storage::v1::RunningTotal total) {
  const uint64_t stream = total.guest();
  const StreamLastPoint* const own = rows_->FindLastPoint(stream);
  if (stream == 0 || (own != nullptr && own->time_ns > time_ns)) return;
  const bool has_left =
      own != nullptr && DecodeTotal(own->total, &total_) && total_.first_left_ms() != 0;
  total.set_first_left_ms(has_left ? total_.first_left_ms() : time_ns / kPointNsPerMs);
  total.clear_guest();
  total.set_is_superseded(true);
  if (own == nullptr) return rows_->SetLastPointInRow(stream, time_ns, total.SerializeAsString());
  rows_->SetLastPoint(own, stream, time_ns, total.SerializeAsString());
}

std::optional<ReplaySharedChain::Dissolved> ReplayTotals::Dissolve(StreamLastPoint last,
                                                                   uint64_t from_ns,
                                                                   uint64_t needed_ns) {
  rows_->FlushPoints();
  const ReplaySharedChain chain(&rows_->Placer(), std::move(last), from_ns);
  dissolving_work_ += chain.work();
  const auto find_last_point = [this](uint64_t stream) { return rows_->FindLastPoint(stream); };
  std::optional<ReplaySharedChain::Dissolved> dissolved;
  if (chain.Reaches(needed_ns)) dissolved = chain.Dissolve(find_last_point);
  if (!dissolved.has_value()) {
    if (chain.Reaches(needed_ns)) dissolved = chain.DissolveLastPoints(find_last_point);
    rows_->DiscardPoints();
  }
  rows_->FlushPoints();
  if (!dissolved.has_value()) return dissolved;
  for (const auto& [stream, last_point] : dissolved->last_points)
    rows_->SetLastPoint(rows_->FindLastPoint(stream), stream, last_point.time_ns, last_point.total);
  return dissolved;
}

// A receiver gives one start and nearly one time to all things that it scrapes, such as tables.
bool ReplayTotals::IsOneOfMany(const TotalPoint& point) {
  const auto key = [&](uint64_t time_ns, uint64_t stream) {
    return std::tuple(point.total.lineage(), rows_->series(), time_ns, stream);
  };
  const uint64_t own = point.total.guest();
  offered_.insert(key(point.time_ns, own));
  return std::any_of(
      offered_.lower_bound(key(point.time_ns - std::min(point.time_ns, kOneScrapeNs), 0)),
      offered_.lower_bound(key(point.time_ns + kOneScrapeNs, 0)),
      [own](const auto& other) { return std::get<3>(other) != own; });
}

// The front end has checked the total, so one that is impossible can be left out.
bool ReplayTotals::KeepPoint(CellPlace place, const storage::v1::RecordedCell& cell) {
  TotalPoint point;
  if (!DecodeTotal(cell.total(), &point.total)) return true;
  point.time_ns = cell.time_ms() * kPointNsPerMs + cell.nanoseconds();
  point.role = cell.may_be_counted() ? PointRole::kOwn : PointRole::kFromZero;
  point.total.set_guest(cell.stream());
  const std::optional<uint64_t> chain = ChooseChain(point, cell);
  if (!chain.has_value()) return false;
  if (*chain == cell.stream()) point.total.clear_guest();
  const bool is_native = !point.total.native().empty();
  const auto locate = [&] {
    const StreamLastPoint* const newest = rows_->FindLastPoint(*chain);
    return cell.is_gauge() && newest != nullptr && point.time_ns <= newest->time_ns
               ? rows_->Placer().FindSame(*chain, point.time_ns)
               : rows_->Placer().Locate(*chain, point.time_ns, newest);
  };
  PointPlacer::Neighbours around = locate();
  for (uint64_t tries = 1; around.same.has_value(); ++tries) {
    // An equal point of another stream is kept, in case that the chain is dissolved.
    const bool is_of_other = around.same->total.guest() != point.total.guest() &&
                             CanFollow(point.total, around.same->total);
    if (is_native || !(is_of_other || HasGrown(point.total, around.same->total))) return true;
    if (tries == kEqualTimesMax) return false;
    ++point.time_ns;
    around = locate();
  }
  // If a late total were taken for a reset, the sender's whole past would count again.
  if (!is_native && ((around.after.has_value() && AddsReset(point, around)) ||
                     IsAmongDeleted(point, around, rows_->FindLastPoint(*chain), rows_->now_ms())))
    return false;
  // A first total that was counted in full has included all earlier ones.
  if (around.is_counted || (around.is_before_counted && point.role == PointRole::kFromZero)) {
    if (!is_native) return true;
    point.role = PointRole::kUncounted;
  }
  if (cell.is_gauge()) point.role = PointRole::kUncounted;
  return PutPoint(place, cell, *chain, std::move(point), around);
}

bool ReplayTotals::PutPoint(CellPlace place, const storage::v1::RecordedCell& cell, uint64_t chain,
                            TotalPoint point, const PointPlacer::Neighbours& around) {
  // A late point may know better that the stream has a past, so it takes a first total back.
  const bool precedes_first = !around.before.has_value() && around.after.has_value() &&
                              around.after->role == PointRole::kFromZero;
  const uint64_t born_ms = precedes_first ? around.after->total.born_after_ms() : 0;
  if (born_ms != 0 && point.time_ms() > born_ms && point.role == PointRole::kOwn &&
      around.after->total.guest() == point.total.guest()) {
    point.role = PointRole::kFromZero;
    point.total.set_born_after_ms(born_ms);
  }
  const uint64_t time_ns = point.time_ns;
  const std::string total = chain == cell.stream() ? cell.total() : point.total.SerializeAsString();
  const bool is_native = !point.total.native().empty();
  const bool is_join =
      around.before.has_value() && around.before->total.guest() != point.total.guest();
  const bool may_lose_values = point.role != PointRole::kFromZero &&
                               LosesValuesIfFirst(cell, point.total) && !around.before.has_value();
  const bool is_guest = point.total.guest() != 0;
  const bool is_kept =
      rows_->Placer().Insert(chain, std::move(point), around, place.level, cell.unit());
  if (is_kept && is_guest && (is_join || around.after.has_value()))
    NoteGuests(chain, time_ns, total);
  const StreamLastPoint* const last_point = rows_->FindLastPoint(chain);
  if ((last_point == nullptr || precedes_first) && is_kept && may_lose_values)
    baselines_->push_back(cell.place());
  if (last_point != nullptr && last_point->time_ns >= time_ns) return is_kept;
  if (is_kept) rows_->SetLastPoint(last_point, chain, time_ns, total);
  // A step that is only counted could not be taken back.
  if (is_kept || is_native || is_join) return is_kept;
  rows_->FlushPoints();
  storage::v1::RecordedCell of_chain = cell;
  of_chain.set_stream(chain);
  of_chain.set_total(total);
  return CountPoint(place, of_chain, /*may_continue=*/false);
}

// The front end has checked the total, so one that is impossible can be left out.
bool ReplayTotals::CountPoint(CellPlace place, const storage::v1::RecordedCell& point,
                              bool may_continue) {
  if (!DecodeTotal(point.total(), &total_)) return true;
  const StreamLastPoint* const last_point = rows_->FindLastPoint(point.stream());
  const bool goes_on = last_point != nullptr && DecodeTotal(last_point->total, &total_before_);
  uint64_t time_ns = point.time_ms() * kPointNsPerMs + point.nanoseconds();
  if (last_point != nullptr && time_ns <= last_point->time_ns) {
    if (last_point->time_ns - time_ns >= kEqualTimesMax) return false;
    if (!goes_on || !HasGrown(total_, total_before_)) return true;
    time_ns = last_point->time_ns + 1;
  }
  const bool begins = last_point == nullptr || (goes_on && total_before_.is_superseded());
  if (may_continue && begins && total_.lineage() != 0 && ContinueRelative(place, point, time_ns))
    return true;
  const std::string key = rows_->KeyOf(place);
  rows_->Load(key, place, &scratch_);
  scratch_.Describe(KindOf(total_), point.unit());
  if (last_point == nullptr && LosesValuesIfFirst(point, total_))
    baselines_->push_back(point.place());
  if (goes_on || (last_point == nullptr && !point.may_be_counted()))
    AddGrowth(total_, goes_on ? &total_before_ : nullptr, point.time_ms(), &scratch_);
  rows_->Expect(scratch_.AddLastPoint({point.stream(), time_ns, point.total()}));
  rows_->Write(key, place, scratch_.Encode());
  rows_->SetLastPoint(last_point, point.stream(), time_ns, point.total());
  return true;
}

std::optional<StreamLastPoint> ReplayTotals::FindRelative(uint64_t stream, uint32_t sender_identity,
                                                          storage::v1::RunningTotal* total) {
  return rows_->SearchLastPoints(
      [&](const StreamLastPoint& last_point) {
        return last_point.stream != stream && DecodeTotal(last_point.total, total) &&
               total->lineage() == sender_identity && !total->is_superseded();
      },
      kRelativeRowsMax);
}

// [C-21] The earlier of the two streams gets the time of the later one, so that its delayed points
// add nothing. It keeps its total, in case that it is another process after all and goes on.
bool ReplayTotals::ContinueRelative(CellPlace place, const storage::v1::RecordedCell& point,
                                    uint64_t time_ns) {
  storage::v1::RunningTotal other;
  const std::optional<StreamLastPoint> relative =
      FindRelative(point.stream(), total_.lineage(), &other);
  if (!relative.has_value() || relative->time_ns == time_ns) return false;
  const bool is_later = time_ns > relative->time_ns;
  storage::v1::RunningTotal& earlier = is_later ? other : total_;
  if (!CanFollow(is_later ? total_ : other, earlier)) return false;
  const std::string key = rows_->KeyOf(place);
  rows_->Load(key, place, &scratch_);
  scratch_.Describe(KindOf(total_), point.unit());
  const auto set_last_point = [this](uint64_t stream, uint64_t last_point_ns,
                                     const std::string& total) {
    // The flag can make the largest total too large for a cell. The copy outside is enough then.
    static_cast<void>(scratch_.AddLastPoint({stream, last_point_ns, total}));
    rows_->SetLastPoint(rows_->FindLastPoint(stream), stream, last_point_ns, total);
  };
  earlier.set_is_superseded(true);
  if (is_later) {
    AddGrowth(total_, &other, point.time_ms(), &scratch_);
    set_last_point(relative->stream, time_ns, other.SerializeAsString());
    set_last_point(point.stream(), time_ns, point.total());
  } else {
    set_last_point(point.stream(), relative->time_ns, total_.SerializeAsString());
  }
  if (!scratch_.empty()) rows_->Write(key, place, scratch_.Encode());
  return true;
}

}  // namespace rasputin::kv
