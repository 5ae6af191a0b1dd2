// See series_editor.h. This part has the points of streams.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/cell_reader.h"
#include "kv/timeseries/chain_ids.h"
#include "kv/timeseries/gauge_shares.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/point_placer.h"
#include "kv/timeseries/running_total.h"
#include "kv/timeseries/series_counts.h"
#include "kv/timeseries/series_editor.h"
#include "kv/timeseries/series_end.h"

namespace rasputin::kv {
namespace {

// A sender with a coarse clock gives one time to points that follow each other closely. So many of
// them may grow, and each gets the next nanosecond.
constexpr uint64_t kEqualTimesMax = 1000;
// The times of the things in one scrape differ by less.
constexpr uint64_t kOneScrapeNs = 5 * kPointNsPerMs;
// A stream that leaves a shared chain is looked for among so many of its newest points.
constexpr size_t kRecentPointsMax = 128;

// Without a lineage, its chain takes no guests.
uint64_t PartFromRelatives(uint64_t stream, storage::v1::RunningTotal* total) {
  total->clear_guest();
  total->clear_lineage();
  return ApartFromRelatives(stream);
}

// Returns whether the points of other streams around it could be those of the same process.
bool FitsIn(const TotalPoint& point, const PointPlacer::Neighbours& around) {
  const auto is_other = [&point](const std::optional<TotalPoint>& neighbour) {
    return neighbour.has_value() && neighbour->total.guest() != point.total.guest();
  };
  if (is_other(around.same)) {
    return CanFollow(point.total, around.same->total) && CanFollow(around.same->total, point.total);
  }
  if (around.is_before_cut && !around.after.has_value() && is_other(around.before)) return false;
  return (!is_other(around.before) || CanFollow(point.total, around.before->total)) &&
         (!is_other(around.after) || CanFollow(around.after->total, point.total));
}

// A sender whose clock was set back puts a high total before lower ones. If that were taken for a
// reset, its whole past would count again.
bool BringsReset(const TotalPoint& point, const PointPlacer::Neighbours& around) {
  if (!around.after.has_value()) return false;
  const auto resets = [](const std::optional<TotalPoint>& from, const TotalPoint& to) {
    return from.has_value() && !CanFollow(to.total, from->total) ? 1 : 0;
  };
  return resets(around.before, point) + resets(point, *around.after) >
         resets(around.before, *around.after);
}

// [C-23] Only the mark is left of the points around it. They have counted what this one has. An
// old point is no delayed copy but a backfill.
bool IsAmongDeleted(const TotalPoint& point, const PointPlacer::Neighbours& around,
                    const StreamMark* newest, uint64_t now_ms) {
  return newest != nullptr && point.time_ns <= newest->time_ns && !around.before.has_value() &&
         !around.after.has_value() && !around.is_before_counted &&
         point.time_ms() + kSeriesLiveMs > now_ms;
}

bool LosesValuesIfFirst(const storage::v1::RecordedCell& cell,
                        const storage::v1::RunningTotal& total) {
  return cell.may_be_counted() && total.native().empty() &&
         HasGrown(total, storage::v1::RunningTotal::default_instance());
}

}  // namespace

PointPlacer& SeriesEditor::Placer() {
  if (!placer_.has_value())
    placer_.emplace(scope_, version_, levels_, *batch_, series_, exists_ ? &head_ : nullptr);
  return *placer_;
}

void SeriesEditor::FlushPoints() {
  if (!placer_.has_value()) return;
  std::vector<PlacedCell> changed;
  status_.Update(placer_->Finish(&changed));
  for (const auto& [place, payload] : changed) {
    // [C-57] Points change no plain value, so a fill may go on replacing those.
    const RowHeader before = placer_->HeaderOf(place);
    Write(CellKey(series_, place.start_ms, place.level), place, payload,
          {before.is_filled, before.is_filled && (before.is_shared || !fills_)});
  }
  placer_.reset();
}

uint64_t SeriesEditor::ChooseChain(uint64_t stream, storage::v1::RunningTotal* total) {
  if (total->lineage() == 0) return stream;
  const uint64_t shared = ChainOfLineage(total->lineage());
  const uint32_t guest = GuestOf(stream);
  uint64_t chain = shared;
  const StreamMark* const last = FindMark(shared);
  const bool is_last_guest =
      last != nullptr && DecodeTotal(last->total, &total_before_) && total_before_.guest() == guest;
  if (!is_last_guest || last != &head_.mark) {
    // A fill may have restored an older mark of the stream.
    const uint64_t shared_ns = is_last_guest ? last->time_ns : 0;
    const StreamMark* const apart = FindMark(ApartFromRelatives(stream));
    if (apart != nullptr && apart->time_ns >= shared_ns) return PartFromRelatives(stream, total);
    // Below cluster version 14, each stream had a mark of its own.
    const StreamMark* const own = FindMark(stream);
    if (own != nullptr && own->time_ns >= shared_ns && DecodeTotal(own->total, &total_before_) &&
        !total_before_.is_superseded())
      return stream;
    if (!is_last_guest) {
      if (const auto host = FindRelative(stream, total->lineage(), &total_before_))
        chain = host->stream;
    }
  }
  total->set_guest(guest);
  return chain;
}

// A receiver gives one start and nearly one time to all things that it scrapes, such as tables. Two
// streams alone may be one export that was repeated through another Collector.
bool SeriesEditor::IsOneOfMany(const TotalPoint& point) {
  const uint32_t guest = point.total.guest();
  if (guest == 0) return false;
  const auto key = [&](uint64_t time_ns, uint32_t one) {
    return std::tuple(point.total.lineage(), series_, time_ns, one);
  };
  offered_.insert(key(point.time_ns, guest));
  const auto end = offered_.lower_bound(key(point.time_ns + kOneScrapeNs, 0));
  auto offered =
      offered_.lower_bound(key(point.time_ns - std::min(point.time_ns, kOneScrapeNs), 0));
  for (uint32_t second = guest; offered != end; ++offered) {
    const uint32_t one = std::get<3>(*offered);
    if (one != guest && one != second && std::exchange(second, one) != guest) return true;
  }
  return false;
}

const std::vector<SeriesEditor::GuestPoint>& SeriesEditor::ListRecentPoints(
    const StreamMark& newest) {
  const auto [entry, is_new] = recent_points_.try_emplace({series_, newest.stream});
  std::vector<GuestPoint>& points = entry->second;
  if (!is_new || !DecodeTotal(newest.total, &total_before_)) return points;
  points.push_back({total_before_.guest(), newest.time_ns});
  while (points.size() < kRecentPointsMax && points.back().time_ns > 1) {
    const auto around = Placer().Locate(newest.stream, points.back().time_ns - 1, &newest);
    const std::optional<TotalPoint>& before = around.same.has_value() ? around.same : around.before;
    if (!before.has_value()) break;
    points.back().follows_cut = around.is_before_cut && !around.after.has_value();
    points.push_back({before->total.guest(), before->time_ns});
    if (Placer().is_full()) FlushPoints();
  }
  return points;
}

bool SeriesEditor::HasLaterPoint(uint64_t chain, const TotalPoint& point) {
  const StreamMark* const found = FindMark(chain);
  if (found == nullptr || found->time_ns <= point.time_ns) return false;
  return std::ranges::any_of(ListRecentPoints(StreamMark(*found)), [&](const GuestPoint& one) {
    return one.guest == point.total.guest() && one.time_ns > point.time_ns;
  });
}

// The steps of a chain add up to its last total less its first. So if the other stream was there
// earlier, the chain has just its growth. A chain that began at zero has its whole total.
std::optional<TotalPoint> SeriesEditor::Disentangle(uint64_t chain, const TotalPoint& point) {
  const StreamMark* const found = FindMark(chain);
  if (found == nullptr || point.role != PointRole::kOwn) return std::nullopt;
  const StreamMark newest = *found;
  const std::vector<GuestPoint>& recent = ListRecentPoints(newest);
  auto last = std::ranges::find(recent, point.total.guest(), &GuestPoint::guest);
  const bool is_known = last != recent.end();
  // If all relatives were renamed at once, the wrong one may have continued the chain.
  if (!is_known) {
    last = std::ranges::find_if(
        recent, [&recent](const GuestPoint& one) { return one.guest != recent.front().guest; });
  }
  if (last == recent.begin() || last == recent.end() || last->time_ns >= point.time_ns)
    return std::nullopt;
  for (auto earlier = last; earlier != recent.end(); ++earlier) {
    if (earlier->guest == std::prev(last)->guest) return std::nullopt;
    if (earlier->follows_cut) break;
  }
  PointPlacer::Neighbours around = Placer().Locate(chain, last->time_ns + 1, &newest);
  if (!around.before.has_value() || around.before->time_ns != last->time_ns ||
      !CanFollow(point.total, around.before->total))
    return std::nullopt;
  if (around.after.has_value()) {
    if (around.after->role != PointRole::kOwn) return std::nullopt;
    if (is_known || !CanFollow(point.total, around.after->total)) Placer().Cut(chain, around);
  }
  return is_known ? std::move(around.before) : std::nullopt;
}

// The front end has checked the total, so one that is impossible can be left out.
bool SeriesEditor::KeepPoint(CellPlace place, const storage::v1::RecordedCell& cell) {
  TotalPoint point;
  if (!DecodeTotal(cell.total(), &point.total)) return true;
  point.time_ns = cell.time_ms() * kPointNsPerMs + cell.nanoseconds();
  point.role = cell.may_be_counted() ? PointRole::kOwn : PointRole::kFromZero;
  const bool is_native = !point.total.native().empty();
  uint64_t chain = ChooseChain(cell.stream(), &point.total);
  const auto locate = [&] {
    const StreamMark* const newest = FindMark(chain);
    return cell.is_gauge() && newest != nullptr && point.time_ns <= newest->time_ns
               ? Placer().FindSame(chain, point.time_ns)
               : Placer().Locate(chain, point.time_ns, newest);
  };
  PointPlacer::Neighbours around = locate();
  if (IsOneOfMany(point) || !FitsIn(point, around)) {
    // If it parted now, the stream would count again what its later points have counted. They have
    // surely counted this point only if it is repeated.
    if (HasLaterPoint(chain, point))
      return around.same.has_value() && around.same->total.guest() == point.total.guest();
    std::optional<TotalPoint> own = Disentangle(chain, point);
    chain = PartFromRelatives(cell.stream(), &point.total);
    around = locate();
    if (own.has_value() && FindMark(chain) == nullptr) {
      PartFromRelatives(cell.stream(), &own->total);
      around.before = std::move(own);
    }
  }
  recent_points_.erase({series_, chain});
  for (uint64_t tries = 1; around.same.has_value(); ++tries) {
    if (is_native || !HasGrown(point.total, around.same->total)) return true;
    if (tries == kEqualTimesMax) return false;
    ++point.time_ns;
    around = locate();
  }
  if (!is_native &&
      (BringsReset(point, around) || IsAmongDeleted(point, around, FindMark(chain), now_ms())))
    return false;
  // A first total that was counted in full has included all earlier ones.
  if (around.is_counted || (around.is_before_counted && point.role == PointRole::kFromZero)) {
    if (!is_native) return true;
    point.role = PointRole::kUncounted;
  }
  if (cell.is_gauge()) point.role = PointRole::kUncounted;
  const uint64_t time_ns = point.time_ns;
  const std::string total = chain == cell.stream() ? cell.total() : point.total.SerializeAsString();
  const bool may_lose_values = LosesValuesIfFirst(cell, point.total);
  const bool is_kept = Placer().Insert(chain, std::move(point), around, place.level, cell.unit());
  const StreamMark* const mark = FindMark(chain);
  // The late point may know better that the stream has a past, so it takes a first total back.
  const bool takes_back = !around.before.has_value() && around.after.has_value() &&
                          around.after->role == PointRole::kFromZero;
  if ((mark == nullptr || takes_back) && is_kept && may_lose_values)
    baselines_.push_back(cell.place());
  if (mark != nullptr && mark->time_ns >= time_ns) return is_kept;
  if (is_kept) SetMark(mark, chain, time_ns, total);
  if (is_kept || is_native) return is_kept;
  FlushPoints();
  storage::v1::RecordedCell of_chain = cell;
  of_chain.set_stream(chain);
  of_chain.set_total(total);
  return CountPoint(place, of_chain);
}

// The front end has checked the total, so one that is impossible can be left out.
bool SeriesEditor::CountPoint(CellPlace place, const storage::v1::RecordedCell& point) {
  if (!DecodeTotal(point.total(), &total_)) return true;
  const StreamMark* const mark = FindMark(point.stream());
  const bool goes_on = mark != nullptr && DecodeTotal(mark->total, &total_before_);
  uint64_t time_ns = point.time_ms() * kPointNsPerMs + point.nanoseconds();
  if (mark != nullptr && time_ns <= mark->time_ns) {
    if (mark->time_ns - time_ns >= kEqualTimesMax) return false;
    if (!goes_on || !HasGrown(total_, total_before_)) return true;
    time_ns = mark->time_ns + 1;
  }
  const bool begins = mark == nullptr || (goes_on && total_before_.is_superseded());
  if (begins && total_.lineage() != 0 && ContinueRelative(place, point, time_ns)) return true;
  const std::string key = CellKey(series_, place.start_ms, place.level);
  Load(key, place);
  scratch_.Describe(KindOf(total_), point.unit());
  if (mark == nullptr && LosesValuesIfFirst(point, total_)) baselines_.push_back(point.place());
  if (goes_on || (mark == nullptr && !point.may_be_counted()))
    AddGrowth(total_, goes_on ? &total_before_ : nullptr, point.time_ms(), &scratch_);
  Expect(scratch_.AddMark({point.stream(), time_ns, point.total()}));
  Write(key, place, scratch_.Encode());
  SetMark(mark, point.stream(), time_ns, point.total());
  return true;
}

std::optional<StreamMark> SeriesEditor::FindRelative(uint64_t stream, uint32_t lineage,
                                                     storage::v1::RunningTotal* total) {
  return SearchMarks(
      [&](const StreamMark& mark) {
        return mark.stream != stream && DecodeTotal(mark.total, total) &&
               total->lineage() == lineage && !total->is_superseded();
      },
      kRelativeRowsMax);
}

std::optional<StreamMark> SeriesEditor::SearchMarks(
    absl::FunctionRef<bool(const StreamMark&)> is_wanted, size_t rows_max) {
  const auto is_relative = [&](const StreamMark& mark) {
    return mark.stream != 0 && is_wanted(mark);
  };
  if (!exists_ && !placer_.has_value()) return std::nullopt;
  if (is_relative(head_.mark)) return head_.mark;
  std::optional<StreamMark> relative;
  const auto visit = [&](absl::string_view, const RowView& row) {
    std::optional<StreamMark> mark = StreamMark::Decode(row.payload);
    if (!Expect(mark.has_value())) return false;
    if (is_relative(*mark)) relative = std::move(mark);
    return !relative.has_value() && --rows_max > 0;
  };
  status_.Update(
      ForEachRow(scope_, StreamKey(series_, 0), SeriesEnd(series_), version_, *batch_, visit));
  return relative;
}

// [C-21] The earlier of the two streams gets the time of the later one, so that its delayed points
// add nothing. It keeps its total, in case that it is another process after all and goes on.
bool SeriesEditor::ContinueRelative(CellPlace place, const storage::v1::RecordedCell& point,
                                    uint64_t time_ns) {
  storage::v1::RunningTotal other;
  const std::optional<StreamMark> relative = FindRelative(point.stream(), total_.lineage(), &other);
  if (!relative.has_value() || relative->time_ns == time_ns) return false;
  const bool is_later = time_ns > relative->time_ns;
  storage::v1::RunningTotal& earlier = is_later ? other : total_;
  if (!CanFollow(is_later ? total_ : other, earlier)) return false;
  const std::string key = CellKey(series_, place.start_ms, place.level);
  Load(key, place);
  scratch_.Describe(KindOf(total_), point.unit());
  const auto set_mark = [this](uint64_t stream, uint64_t mark_ns, const std::string& total) {
    // The flag can make the largest total too large for a cell. The copy outside is enough then.
    static_cast<void>(scratch_.AddMark({stream, mark_ns, total}));
    SetMark(FindMark(stream), stream, mark_ns, total);
  };
  earlier.set_is_superseded(true);
  if (is_later) {
    AddGrowth(total_, &other, point.time_ms(), &scratch_);
    set_mark(relative->stream, time_ns, other.SerializeAsString());
    set_mark(point.stream(), time_ns, point.total());
  } else {
    set_mark(point.stream(), relative->time_ns, total_.SerializeAsString());
  }
  if (!scratch_.empty()) Write(key, place, scratch_.Encode());
  return true;
}

bool SeriesEditor::AddShare(const storage::v1::RecordedCell& point) {
  GaugeShares::Report report{point.stream(), point.share_start_ms(), point.time_ms(), {}};
  if (DecodeTotal(point.total(), &total_) && api::IsRecordable(total_.sum()))
    report.value = total_.sum();
  const StreamMark* const mark = FindMark(kSharesStream);
  GaugeShares shares(mark == nullptr ? absl::string_view() : absl::string_view(mark->total));
  if (keeps_points_) shares.ForgetAfterOutage(report);
  const std::optional<GaugeShares::Sum> sum = shares.Take(report);
  if (!sum.has_value()) return true;
  if (sum->is_guessed && keeps_points_) return false;
  const int level = levels_.LevelFor(sum->time_ms, now_ms());
  const CellPlace place{levels_.StartOf(level, sum->time_ms), level};
  const std::string key = CellKey(series_, place.start_ms, place.level);
  Load(key, place);
  scratch_.Describe(api::MetricKind::kGauge, point.unit());
  if (sum->value.has_value()) {
    scratch_.Add(*sum->value, sum->time_ms);
  } else {
    NoteEnd(sum->time_ms, &scratch_);
  }
  Write(key, place, scratch_.Encode());
  SetMark(mark, kSharesStream, shares.NewestMs() * 1'000'000, shares.Encode());
  return true;
}

}  // namespace rasputin::kv
