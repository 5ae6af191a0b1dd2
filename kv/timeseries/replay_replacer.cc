// See replay_replacer.h.

#include "kv/timeseries/replay_replacer.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "api/timeseries/cell_parts.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/packed_samples.h"
#include "kv/history/row_reader.h"
#include "kv/timeseries/cell_chains.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/point_placer.h"
#include "kv/timeseries/replay_shared_chain.h"
#include "kv/timeseries/running_total.h"

namespace rasputin::kv {
namespace {

// No older stream counts from zero, unless its totals say so.
constexpr uint64_t kYoungStreamNs = uint64_t{3'600'000} * kPointNsPerMs;

}  // namespace

bool ReplayReplacer::Replace(CellPlace place, absl::string_view histogram,
                             const storage::v1::RecordCommand& command) {
  const bool keeps_samples = command.keeps_samples();
  fills_ = command.keeps_recorded();
  if (fills_) rows_->BeginFill();
  if (std::exchange(series_, rows_->series()) != rows_->series()) first_points_.reset();
  if (fills_ && !PartSavedSenders(histogram)) return false;
  const std::string key = rows_->KeyOf(place);
  const std::optional<CellOrigin> origin = fills_ ? OriginAfterFill(key, histogram) : CellOrigin();
  if (!origin.has_value()) return false;
  if (histogram.empty()) {
    rows_->Delete(key);
    return true;
  }
  std::vector<api::Sample> kept;
  CellChains chains;
  if (keeps_samples) {
    rows_->Load(key, place, &scratch_);
    if (!fills_ || scratch_.is_packed()) kept = scratch_.TakeSamples();
    chains.Add(scratch_.points());
  }
  scratch_.Clear();
  if (!rows_->Expect(scratch_.Join(rows_->levels().BucketsJoined(place.level)) &&
                     scratch_.AddEncoded(histogram)))
    return true;
  const std::vector<api::LastPoint> last_points = rows_->ListLastPoints(scratch_);
  std::vector<SavedPoint> saved;
  if (rows_->keeps_points() && keeps_samples) saved = ListSaved();
  if (chains.load() > 0) {
    chains.Add(scratch_.points());
    scratch_.set_points(chains.Encode());
    if (!rows_->Expect(chains.ok()) || chains.load() > api::kPointsBytesMax) return false;
  }
  if (fills_ && !PlanFill(place, &saved)) return false;
  if (scratch_.is_packed() || (fills_ && !kept.empty())) {
    api::MergeSamples(scratch_.samples(), &kept);
    if (fills_ && kept.size() > api::kPackedSamplesMax) return false;
    if (kept.size() <= api::kPackedSamplesMax) scratch_.AddPacked(kept);
    rows_->head().packed_until_ms =
        std::max(rows_->head().packed_until_ms, scratch_.samples().back().time_ms);
  }
  rows_->Write(key, place, scratch_.Encode(), *origin);
  if (rows_->head().newest_ms == kNeverMs) return true;
  for (const api::LastPoint& last_point : last_points) {
    if (last_point.stream != 0)
      RestoreLastPoint({last_point.stream, last_point.time_ns, last_point.state});
  }
  if (rows_->keeps_points()) RestoreGuests(scratch_.points());
  bool is_joined = true;
  for (const SavedPoint& point : saved) is_joined &= JoinLiveStreams(point);
  rows_->FlushPoints();
  return is_joined;
}

std::optional<CellOrigin> ReplayReplacer::OriginAfterFill(absl::string_view key,
                                                          absl::string_view histogram) {
  const std::optional<OwnedRow> row = rows_->Read(key);
  api::EncodedCell stored;
  if (!row.has_value() || !rows_->Expect(api::SplitCell(row->payload(), &stored)))
    return CellOrigin{true};
  if (api::HasPlainValues(stored) && !row->is_filled) return std::nullopt;
  const CellOrigin origin{true, !stored.points.empty() && (!row->is_filled || row->is_shared)};
  const bool is_packed = stored.format == api::CellFormat::kPacked;
  api::EncodedCell given;
  if (histogram.empty() && (origin.is_shared || is_packed)) return std::nullopt;
  // Samples that are not packed may have been thinned into plain values.
  if (is_packed && api::SplitCell(histogram, &given) && given.format != api::CellFormat::kPacked &&
      !given.samples.empty())
    return std::nullopt;
  return origin;
}

std::vector<ReplayReplacer::SavedPoint> ReplayReplacer::ListSaved() {
  std::map<uint64_t, SavedPoint> chains;
  for (const api::LastPoint& last_point : scratch_.last_points()) {
    SavedPoint one{
        last_point.stream, {last_point.time_ns, PointRole::kOwn, false, {}}, last_point.time_ns};
    if (last_point.stream != 0 && last_point.time_ns != 0 &&
        DecodeTotal(last_point.state, &one.point.total))
      chains.emplace(last_point.stream, std::move(one));
  }
  rows_->Expect(ForEachChain(scratch_.points(), [&chains](const EncodedChain& chain) {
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

const ReplayReplacer::FirstPoints& ReplayReplacer::ListFirstPoints(uint64_t from_ns) {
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
  if (!rows_->exists()) return firsts;
  rows_->ForEachCell(
      rows_->levels().StartOf(rows_->levels().last(), from_ns / kPointNsPerMs),
      [&](absl::string_view, const RowView& row) {
        api::EncodedCell cell;
        return rows_->Expect(api::SplitCell(row.payload, &cell) && ForEachChain(cell.points, add));
      });
  return firsts;
}

uint64_t ReplayReplacer::FindSharedChain(const SavedPoint& saved) {
  const uint32_t sender_identity = saved.point.total.lineage();
  if (sender_identity != 0) return ChainOfSender(sender_identity);
  const StreamLastPoint* const own = rows_->FindLastPoint(saved.chain);
  if (own != nullptr && own->time_ns > saved.point.time_ns && !totals_->IsClosed(*own)) return 0;
  const auto& chains = ListFirstPoints(saved.point.time_ns).chains;
  const auto found = chains.find(saved.chain);
  return found == chains.end() ? 0 : found->second;
}

// Below cluster version 11, a last point had no sender identity, so nothing relates it to a renamed
// stream.
bool ReplayReplacer::MayBeCountedAgain(const SavedPoint& saved,
                                       const std::vector<SavedPoint>& all) {
  const TotalPoint& point = saved.point;
  const StreamLastPoint* const own = rows_->FindLastPoint(saved.chain);
  if ((own != nullptr && own->time_ns > point.time_ns) || saved.counted_ns == 0 ||
      !HasGrown(point.total, storage::v1::RunningTotal::default_instance()))
    return false;
  return std::ranges::any_of(ListFirstPoints(point.time_ns).from_zero, [&](const TotalPoint& live) {
    const uint64_t stream = live.total.guest();
    const auto is_saved = [&] {
      const StreamLastPoint* const last_point = rows_->FindLastPoint(stream);
      return last_point != nullptr && !totals_->IsClosed(*last_point);
    };
    return live.time_ns > point.time_ns &&
           (live.time_ns <= point.time_ns + kYoungStreamNs || live.total.counts_first_total()) &&
           CanFollow(live.total, point.total) && !is_saved() &&
           std::ranges::find(all, stream, &SavedPoint::chain) == all.end();
  });
}

// A void point proves that there are several senders, even if its cell is then refused.
bool ReplayReplacer::PartSavedSenders(absl::string_view histogram) {
  api::EncodedCell cell;
  return histogram.empty() || !rows_->Expect(api::SplitCell(histogram, &cell)) ||
         ForEachChain(cell.points, [this](const EncodedChain& chain) {
           const StreamLastPoint* const live =
               IsSharedChain(chain.stream) ? rows_->FindLastPoint(chain.stream) : nullptr;
           if (live == nullptr || totals_->IsClosed(*live)) return true;
           ChainReader reader(chain);
           const TotalPoint& point = reader.point();
           while (reader.Next()) continue;
           return !point.is_void() || live->time_ns <= point.time_ns ||
                  totals_->Dissolve(*live, point.time_ns, point.time_ns).has_value();
         });
}

bool ReplayReplacer::PlanFill(CellPlace place, std::vector<SavedPoint>* all) {
  const bool is_possible = std::ranges::all_of(*all, [&](SavedPoint& saved) {
    rows_->FlushPointsIfMany();
    saved.shared = FindSharedChain(saved);
    if (!PlanBesideLate(place, &saved)) return false;
    return saved.shared == 0 ? !MayBeCountedAgain(saved, *all) : PlanLink(place, *all, &saved);
  });
  rows_->FlushPoints();
  return is_possible;
}

// An earlier state of the cell has had the long search, which is too slow for many short streams.
bool ReplayReplacer::WasSeen(uint64_t chain, uint64_t first_ns, uint64_t last_ns) {
  const StreamLastPoint* const last_point = rows_->FindLastPoint(chain);
  return last_point != nullptr && last_point->time_ns >= first_ns &&
         (last_point->time_ns <= last_ns ||
          rows_->Placer().FindSame(chain, first_ns).same.has_value());
}

// A sender's queue may have held points that are older than the saved ones.
bool ReplayReplacer::PlanBesideLate(CellPlace place, SavedPoint* saved) {
  if (saved->counted_ns != 0) {
    uint64_t from_ns = FinalBefore(saved->counted_ns);
    if (!WasSeen(saved->chain, saved->counted_ns, saved->counted_ns)) {
      const auto own = rows_->Placer().Locate(saved->chain, saved->counted_ns - 1,
                                              rows_->FindLastPoint(saved->chain));
      from_ns = own.before.has_value() ? own.before->time_ns - 1 : 0;
    }
    for (const uint64_t chain : {saved->chain, saved->shared}) {
      if (chain == 0 || rows_->FindLastPoint(chain) == nullptr) continue;
      const auto live = FindLive(chain, from_ns, saved->counted_ns, std::nullopt);
      if (live.has_value() &&
          (live->counts() || live->is_void() || live->time_ns < saved->counted_ns))
        return false;
    }
  }
  if (!saved->first.has_value()) return true;
  if (saved->counts_from_ns == 0 &&
      WasSeen(saved->chain, saved->first->time_ns, saved->point.time_ns))
    saved->counts_from_ns = FinalBefore(saved->first->time_ns);
  if (saved->shared != 0 && !saved->is_shared() && rows_->FindLastPoint(saved->shared) != nullptr &&
      FindLive(saved->shared, saved->counts_from_ns, saved->point.time_ns, std::nullopt))
    return false;
  if (rows_->FindLastPoint(saved->chain) == nullptr) return true;
  // Those that have moved to another chain no longer show how they lie among the saved ones.
  if (saved->is_shared() && !saved->point.is_void() &&
      totals_->IsClosed(*rows_->FindLastPoint(saved->chain))) {
    return !FindLive(saved->chain, saved->counts_from_ns, saved->point.time_ns, std::nullopt);
  }
  saved->late = FindLive(saved->chain, saved->counts_from_ns, saved->point.time_ns, place);
  return !saved->late.has_value() || (saved->late->time_ns < saved->first->time_ns &&
                                      CanFollow(saved->first->total, saved->late->total));
}

bool ReplayReplacer::PlanLink(CellPlace place, const std::vector<SavedPoint>& all,
                              SavedPoint* saved) {
  const TotalPoint& point = saved->point;
  const StreamLastPoint* const found = rows_->FindLastPoint(saved->shared);
  if (found == nullptr || found->time_ns <= point.time_ns || point.is_void()) return true;
  const StreamLastPoint newest = *found;
  const PointPlacer::Neighbours around = rows_->Placer().FindNext(saved->shared, point.time_ns + 1);
  if (!around.after.has_value()) return true;
  const TotalPoint& next = *around.after;
  const bool is_closed = totals_->IsClosed(newest);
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
  return !saved->dissolves ||
         ReplaySharedChain(&rows_->Placer(), newest, point.time_ns).Reaches(next.time_ns);
}

// A last point of the series may be that of an earlier cell, whose stream was superseded in this
// cell or in one that is left out.
bool ReplayReplacer::HasLivingRelative(const SavedPoint& saved,
                                       const std::vector<SavedPoint>& all) {
  const auto is_living = [&](const StreamLastPoint& last_point) {
    return !IsSharedChain(last_point.stream) && last_point.time_ns < saved.point.time_ns &&
           DecodeTotal(last_point.total, &totals_->total_before()) &&
           !totals_->total_before().is_superseded() &&
           totals_->total_before().lineage() == saved.point.total.lineage() &&
           !CanFollow(saved.point.total, totals_->total_before()) &&
           std::ranges::find(scratch_.last_points(), last_point.stream, &api::LastPoint::stream) ==
               scratch_.last_points().end() &&
           std::ranges::find(all, last_point.stream, &SavedPoint::chain) == all.end();
  };
  return saved.point.total.lineage() != 0 &&
         (saved.has_relative ||
          rows_->SearchLastPoints(is_living, ReplayTotals::kRelativeRowsMax).has_value());
}

// Below cluster version 14, a live relative has gone on under a last point of its own.
void ReplayReplacer::SupersedeIfContinued(const SavedPoint& saved) {
  const auto continues = [&](const StreamLastPoint& last_point) {
    return last_point.time_ns > saved.point.time_ns &&
           DecodeTotal(last_point.total, &totals_->total_before()) &&
           !totals_->total_before().is_superseded() &&
           totals_->total_before().lineage() == saved.point.total.lineage() &&
           CanFollow(totals_->total_before(), saved.point.total);
  };
  if (saved.is_shared() || saved.has_relative || saved.point.total.lineage() == 0 ||
      !rows_->SearchLastPoints(continues, ReplayTotals::kRelativeRowsMax).has_value())
    return;
  totals_->NoteLeaving(saved.point.time_ns, saved.point.total);
}

bool ReplayReplacer::LinkRestored(uint64_t chain, TotalPoint point) {
  rows_->FlushPointsIfMany();
  const StreamLastPoint* const newest = rows_->FindLastPoint(chain);
  if (newest == nullptr || newest->time_ns <= point.time_ns) return true;
  const auto around = rows_->Placer().FindNext(chain, point.time_ns + 1);
  // A roll-up has dropped that point, and the restored cell is about to be deleted.
  if (!around.after.has_value() || around.after->follows_thinned) return true;
  if (around.after->total.guest() == 0) point.total.clear_guest();
  return (around.before.has_value() && around.before->time_ns >= point.time_ns) ||
         rows_->Placer().Link(chain, point, around);
}

// A void point has the time of the one that it replaces, and no saved point opens its chain again.
void ReplayReplacer::RestoreLastPoint(const StreamLastPoint& last_point) {
  const StreamLastPoint* const found = rows_->FindLastPoint(last_point.stream);
  const bool may_close =
      found != nullptr && rows_->keeps_points() && IsSharedChain(last_point.stream);
  if (may_close && fills_ && totals_->IsClosed(*found) && !totals_->IsClosed(last_point)) return;
  if (found == nullptr || found->time_ns < last_point.time_ns ||
      (found->time_ns == last_point.time_ns && may_close && totals_->IsClosed(last_point)))
    rows_->SetLastPoint(found, last_point.stream, last_point.time_ns, last_point.total);
}

void ReplayReplacer::RestoreGuests(absl::string_view points) {
  rows_->Expect(ForEachChain(points, [this](const EncodedChain& chain) {
    const StreamLastPoint* const last_point =
        IsSharedChain(chain.stream) ? rows_->FindLastPoint(chain.stream) : nullptr;
    if (last_point == nullptr || totals_->IsClosed(*last_point)) return true;
    std::map<uint64_t, TotalPoint> left;
    ChainReader reader(chain);
    for (TotalPoint before; reader.Next(); before = reader.point()) {
      const uint64_t stream = before.total.guest();
      if (stream != reader.point().total.guest() && !before.total.is_superseded())
        left[stream] = before;
    }
    for (const auto& [stream, point] : left) {
      if (stream != 0) totals_->NoteLeaving(point.time_ns, point.total);
    }
    return reader.ok();
  }));
}

bool ReplayReplacer::JoinLiveStreams(const SavedPoint& saved) {
  const TotalPoint& point = saved.point;
  const bool is_void = point.total.is_superseded();
  if (saved.late.has_value() && !LinkRestored(saved.chain, *saved.late)) return false;
  if (!is_void && !(saved.is_shared() && fills_) && !LinkRestored(saved.chain, point)) return false;
  if (saved.link.has_value() && !LinkRestored(saved.shared, *saved.link)) return false;
  if (saved.shared == 0) return true;
  const StreamLastPoint* const found = rows_->FindLastPoint(saved.shared);
  if (found == nullptr) {
    SupersedeIfContinued(saved);
    return true;
  }
  const StreamLastPoint newest = *found;
  const auto dissolve = [this](const StreamLastPoint& last, uint64_t from_ns) {
    return totals_->Dissolve(last, from_ns, last.time_ns).has_value();
  };
  if (saved.dissolves && !totals_->IsClosed(newest))
    return dissolve(newest, FinalBefore(point.time_ns));
  if (!totals_->IsClosed(newest)) {
    const storage::v1::RunningTotal last = totals_->total_before();
    if (saved.is_shared() && last.guest() != point.total.guest())
      totals_->NoteLeaving(point.time_ns, point.total);
    // The live points are all delayed ones, so the next must count from the saved one.
    if (!saved.is_shared() && newest.time_ns < point.time_ns && CanFollow(point.total, last))
      rows_->SetLastPoint(rows_->FindLastPoint(saved.shared), saved.shared, point.time_ns,
                          point.total.SerializeAsString());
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
  RestoreLastPoint({stream, own.time_ns, own.total.SerializeAsString()});
  return LinkRestored(stream, std::move(own));
}

std::optional<TotalPoint> ReplayReplacer::FindLive(uint64_t stream, uint64_t from_ns,
                                                   uint64_t to_ns,
                                                   std::optional<CellPlace> except) {
  std::optional<TotalPoint> last;
  const auto offer = [&](const TotalPoint& point) {
    if (point.time_ns > (last.has_value() ? last->time_ns : from_ns) && point.time_ns <= to_ns)
      last = point;
  };
  const uint64_t until_ms = to_ns / kPointNsPerMs;
  rows_->Placer().ForEachCell(stream, from_ns / kPointNsPerMs, &until_ms,
                              [&](CellPlace place, PointPlacer::Cell* cell) {
                                if ((cell->header.is_filled && !cell->header.is_shared) ||
                                    (except.has_value() && place.start_ms == except->start_ms &&
                                     place.level == except->level))
                                  return true;
                                if (const auto counted = CountedPointOf(cell->rest, stream))
                                  offer(*counted);
                                const PointChain* const chain = cell->chains.Find(stream);
                                if (chain == nullptr) return true;
                                for (const TotalPoint& point : *chain) {
                                  if (point.counts() || point.is_void()) offer(point);
                                }
                                return true;
                              });
  return last;
}

}  // namespace rasputin::kv
