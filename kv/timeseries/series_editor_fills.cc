// See series_editor.h. This part joins restored streams to those of live senders [C-57].

#include <algorithm>
#include <cstdint>
#include <map>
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

std::vector<SeriesEditor::SavedPoint> SeriesEditor::ListSaved() {
  std::map<uint64_t, SavedPoint> chains;
  for (const api::Mark& mark : scratch_.marks()) {
    SavedPoint one{mark.stream, {mark.time_ns, PointRole::kOwn, false, {}}, mark.time_ns};
    if (mark.stream != 0 && mark.time_ns != 0 && DecodeTotal(mark.state, &one.point.total))
      chains.emplace(mark.stream, std::move(one));
  }
  Expect(ForEachChain(scratch_.points(), [&chains](const EncodedChain& chain) {
    SavedPoint& one = chains[chain.stream];
    one.chain = chain.stream;
    ChainReader reader(chain);
    for (const TotalPoint& point = reader.point(); reader.Next();) {
      if (one.first.has_value()) continue;
      if (point.counts()) one.first = point;
      if (!point.counts()) one.counts_from_ns = point.time_ns;
    }
    if (reader.point().time_ns >= one.point.time_ns) one.point = reader.point();
    return reader.ok();
  }));
  std::vector<SavedPoint> saved;
  std::map<uint32_t, int> living;
  for (auto& [chain, one] : chains) {
    if (!one.is_shared() && one.point.total.is_superseded()) continue;
    if (!one.is_shared()) {
      one.point.total.set_guest(chain);
      ++living[one.point.total.lineage()];
    }
    saved.push_back(std::move(one));
  }
  for (SavedPoint& one : saved) one.has_relative = living[one.point.total.lineage()] > 1;
  return saved;
}

const SeriesEditor::FirstPoints& SeriesEditor::ListFirstPoints(uint64_t from_ns) {
  if (first_points_.has_value()) return *first_points_;
  FirstPoints& firsts = first_points_.emplace();
  std::set<uint64_t> seen;
  const auto add = [&](const EncodedChain& chain) {
    if (!IsSharedChain(chain.stream) || !seen.insert(chain.stream).second) return true;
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
  if (own != nullptr && own->time_ns > saved.point.time_ns && !IsClosed(*own)) return 0;
  const auto& chains = ListFirstPoints(saved.point.time_ns).chains;
  const auto found = chains.find(saved.chain);
  return found == chains.end() ? 0 : found->second;
}

// Below cluster version 11, a mark had no lineage, so nothing relates it to a renamed stream.
bool SeriesEditor::MayBeCountedAgain(const SavedPoint& saved, const std::vector<SavedPoint>& all) {
  const TotalPoint& point = saved.point;
  const StreamMark* const own = FindMark(saved.chain);
  if ((own != nullptr && own->time_ns > point.time_ns) || saved.counted_ns == 0 ||
      !HasGrown(point.total, storage::v1::RunningTotal::default_instance()))
    return false;
  return std::ranges::any_of(ListFirstPoints(point.time_ns).from_zero, [&](const TotalPoint& live) {
    const uint64_t stream = live.total.guest();
    const auto is_saved = [&] {
      const StreamMark* const mark = FindMark(stream);
      return mark != nullptr && !IsClosed(*mark);
    };
    return live.time_ns > point.time_ns &&
           (live.time_ns <= point.time_ns + kYoungStreamNs || live.total.counts_first_total()) &&
           CanFollow(live.total, point.total) && !is_saved() &&
           std::ranges::find(all, stream, &SavedPoint::chain) == all.end();
  });
}

// A void point proves that there are several senders, even if its cell is then refused.
bool SeriesEditor::PartSavedSenders(absl::string_view histogram) {
  api::EncodedCell cell;
  return histogram.empty() || !Expect(api::SplitCell(histogram, &cell)) ||
         ForEachChain(cell.points, [this](const EncodedChain& chain) {
           const StreamMark* const live =
               IsSharedChain(chain.stream) ? FindMark(chain.stream) : nullptr;
           if (live == nullptr || IsClosed(*live)) return true;
           ChainReader reader(chain);
           const TotalPoint& point = reader.point();
           while (reader.Next()) continue;
           return !point.is_void() || live->time_ns <= point.time_ns ||
                  Dissolve(*live, point.time_ns, point.time_ns).has_value();
         });
}

bool SeriesEditor::PlanFill(CellPlace place, std::vector<SavedPoint>* all) {
  const bool is_possible = std::ranges::all_of(*all, [&](SavedPoint& saved) {
    if (placer_.has_value() && placer_->is_full()) FlushPoints();
    saved.shared = FindSharedChain(saved);
    if (!PlanBesideLate(place, &saved)) return false;
    return saved.shared == 0 ? !MayBeCountedAgain(saved, *all) : PlanLink(place, *all, &saved);
  });
  FlushPoints();
  return is_possible;
}

// An earlier state of the cell has had the long search, which is too slow for many short streams.
bool SeriesEditor::WasSeen(uint64_t chain, uint64_t first_ns, uint64_t last_ns) {
  const StreamMark* const mark = FindMark(chain);
  return mark != nullptr && mark->time_ns >= first_ns &&
         (mark->time_ns <= last_ns || Placer().FindSame(chain, first_ns).same.has_value());
}

// A sender's queue may have held points that are older than the saved ones.
bool SeriesEditor::PlanBesideLate(CellPlace place, SavedPoint* saved) {
  if (saved->counted_ns != 0) {
    uint64_t from_ns = FinalBefore(saved->counted_ns);
    if (!WasSeen(saved->chain, saved->counted_ns, saved->counted_ns)) {
      const auto own = Placer().Locate(saved->chain, saved->counted_ns - 1, FindMark(saved->chain));
      from_ns = own.before.has_value() ? own.before->time_ns - 1 : 0;
    }
    for (const uint64_t chain : {saved->chain, saved->shared}) {
      if (chain == 0 || FindMark(chain) == nullptr) continue;
      const auto live = Placer().FindLive(chain, from_ns, saved->counted_ns, std::nullopt);
      if (live.has_value() &&
          (live->counts() || live->is_void() || live->time_ns < saved->counted_ns))
        return false;
    }
  }
  if (!saved->first.has_value()) return true;
  if (saved->counts_from_ns == 0 &&
      WasSeen(saved->chain, saved->first->time_ns, saved->point.time_ns))
    saved->counts_from_ns = FinalBefore(saved->first->time_ns);
  if (saved->shared != 0 && !saved->is_shared() && FindMark(saved->shared) != nullptr &&
      Placer().FindLive(saved->shared, saved->counts_from_ns, saved->point.time_ns, std::nullopt))
    return false;
  if (FindMark(saved->chain) == nullptr) return true;
  // Those that have moved to another chain no longer show how they lie among the saved ones.
  if (saved->is_shared() && !saved->point.is_void() && IsClosed(*FindMark(saved->chain))) {
    return !Placer().FindLive(saved->chain, saved->counts_from_ns, saved->point.time_ns,
                              std::nullopt);
  }
  saved->late = Placer().FindLive(saved->chain, saved->counts_from_ns, saved->point.time_ns, place);
  return !saved->late.has_value() || (saved->late->time_ns < saved->first->time_ns &&
                                      CanFollow(saved->first->total, saved->late->total));
}

bool SeriesEditor::PlanLink(CellPlace place, const std::vector<SavedPoint>& all,
                            SavedPoint* saved) {
  const TotalPoint& point = saved->point;
  const StreamMark* const found = FindMark(saved->shared);
  if (found == nullptr || found->time_ns <= point.time_ns || point.is_void()) return true;
  const StreamMark newest = *found;
  const PointPlacer::Neighbours around = Placer().FindNext(saved->shared, point.time_ns + 1);
  if (!around.after.has_value()) return true;
  const TotalPoint& next = *around.after;
  const bool is_closed = IsClosed(newest);
  const bool is_own = next.total.guest() == point.total.guest();
  const auto goes_on_from = [&next](const std::optional<TotalPoint>& earlier) {
    return earlier.has_value() && earlier->total.guest() == next.total.guest() &&
           !earlier->total.is_superseded() && CanFollow(next.total, earlier->total);
  };
  if (is_own) saved->link = point;
  if (!saved->is_shared() && !is_closed && HasLivingRelative(*saved, all)) {
    saved->dissolves = true;
  } else if (is_own || (is_closed && !saved->is_shared())) {
    return true;
  } else if (CanFollow(next.total, point.total)) {
    saved->link = point;
  } else if (saved->is_shared() && around.after_place.start_ms == place.start_ms &&
             around.after_place.level == place.level) {
    if (is_closed) return false;
    saved->dissolves = true;
  } else if (saved->is_shared() && (goes_on_from(around.before) || goes_on_from(saved->first))) {
    return false;  // Only a later cell could show whether this one has the step to a second sender.
  } else {
    // A later cell may show that the total was reset. Until then, `next` is a first one again.
    saved->link = {point.time_ns, PointRole::kOwn, false, next.total};
    if (next.role == PointRole::kFromZero) {
      saved->link->total.Clear();
      saved->link->total.set_sum(0);
      saved->link->total.set_guest(next.total.guest());
    }
    saved->link->total.set_is_superseded(true);  // No sender has had this total at that time.
  }
  return !saved->dissolves || SharedChain(&Placer(), newest, point.time_ns).Reaches(next.time_ns);
}

// A mark of the series may be that of an earlier cell, whose stream was superseded in this cell or
// in one that is left out.
bool SeriesEditor::HasLivingRelative(const SavedPoint& saved, const std::vector<SavedPoint>& all) {
  const auto is_living = [&](const StreamMark& mark) {
    return !IsSharedChain(mark.stream) && mark.time_ns < saved.point.time_ns &&
           DecodeTotal(mark.total, &total_before_) && !total_before_.is_superseded() &&
           total_before_.lineage() == saved.point.total.lineage() &&
           !CanFollow(saved.point.total, total_before_) &&
           std::ranges::find(scratch_.marks(), mark.stream, &api::Mark::stream) ==
               scratch_.marks().end() &&
           std::ranges::find(all, mark.stream, &SavedPoint::chain) == all.end();
  };
  return saved.point.total.lineage() != 0 &&
         (saved.has_relative || SearchMarks(is_living, kRelativeRowsMax).has_value());
}

// Below cluster version 14, a live relative has gone on under a mark of its own.
void SeriesEditor::SupersedeIfContinued(const SavedPoint& saved) {
  const auto continues = [&](const StreamMark& mark) {
    return mark.time_ns > saved.point.time_ns && DecodeTotal(mark.total, &total_before_) &&
           !total_before_.is_superseded() &&
           total_before_.lineage() == saved.point.total.lineage() &&
           CanFollow(total_before_, saved.point.total);
  };
  if (saved.is_shared() || saved.has_relative || saved.point.total.lineage() == 0 ||
      !SearchMarks(continues, kRelativeRowsMax).has_value())
    return;
  NoteLeaving(saved.point.time_ns, saved.point.total);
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

// A void point has the time of the one that it replaces, and no saved point opens its chain again.
void SeriesEditor::RestoreMark(const StreamMark& mark) {
  const StreamMark* const found = FindMark(mark.stream);
  const bool may_close = found != nullptr && keeps_points_ && IsSharedChain(mark.stream);
  if (may_close && fills_ && IsClosed(*found) && !IsClosed(mark)) return;
  if (found == nullptr || found->time_ns < mark.time_ns ||
      (found->time_ns == mark.time_ns && may_close && IsClosed(mark)))
    SetMark(found, mark.stream, mark.time_ns, mark.total);
}

void SeriesEditor::RestoreGuests(absl::string_view points) {
  Expect(ForEachChain(points, [this](const EncodedChain& chain) {
    const StreamMark* const mark = IsSharedChain(chain.stream) ? FindMark(chain.stream) : nullptr;
    if (mark == nullptr || IsClosed(*mark)) return true;
    std::map<uint64_t, TotalPoint> left;
    ChainReader reader(chain);
    for (TotalPoint before; reader.Next(); before = reader.point()) {
      const uint64_t stream = before.total.guest();
      if (stream != reader.point().total.guest() && !before.total.is_superseded())
        left[stream] = before;
    }
    for (const auto& [stream, point] : left) {
      if (stream != 0) NoteLeaving(point.time_ns, point.total);
    }
    return reader.ok();
  }));
}

bool SeriesEditor::JoinLiveStreams(const SavedPoint& saved) {
  const TotalPoint& point = saved.point;
  const bool is_void = point.total.is_superseded();
  if (saved.late.has_value() && !LinkRestored(saved.chain, *saved.late)) return false;
  if (!is_void && !(saved.is_shared() && fills_) && !LinkRestored(saved.chain, point)) return false;
  if (saved.link.has_value() && !LinkRestored(saved.shared, *saved.link)) return false;
  if (saved.shared == 0) return true;
  const StreamMark* const found = FindMark(saved.shared);
  if (found == nullptr) {
    SupersedeIfContinued(saved);
    return true;
  }
  const StreamMark newest = *found;
  const auto dissolve = [this](const StreamMark& last, uint64_t from_ns) {
    return Dissolve(last, from_ns, last.time_ns).has_value();
  };
  if (saved.dissolves && !IsClosed(newest)) return dissolve(newest, FinalBefore(point.time_ns));
  if (!IsClosed(newest)) {
    const storage::v1::RunningTotal last = total_before_;
    if (saved.is_shared() && last.guest() != point.total.guest())
      NoteLeaving(point.time_ns, point.total);
    // The live points are all delayed ones, so the next must count from the saved one.
    if (!saved.is_shared() && newest.time_ns < point.time_ns && CanFollow(point.total, last))
      SetMark(FindMark(saved.shared), saved.shared, point.time_ns, point.total.SerializeAsString());
    return true;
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
