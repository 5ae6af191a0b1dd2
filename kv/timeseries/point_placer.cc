// See point_placer.h.

#include "kv/timeseries/point_placer.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "kv/history/row_reader.h"
#include "kv/timeseries/running_total.h"
#include "kv/timeseries/series_counts.h"

namespace rasputin::kv {
namespace {

// Decoded, cells of this load take at most 128 MiB.
constexpr size_t kPlacerLoadMax = 1 << 20;
// The search for an earlier point begins so far back, and then goes further each time.
constexpr uint64_t kFirstLookBackMs = 64'000;
constexpr uint64_t kLookBackFactor = 8;

TotalPoint CopyOf(const TotalPoint& point) {
  return {point.time_ns, PointRole::kCopy, false, point.total};
}

// A restored last point may have any bytes.
std::optional<TotalPoint> PointOfLastPoint(uint64_t time_ns, absl::string_view state) {
  std::optional<TotalPoint> point(std::in_place);
  point->time_ns = time_ns;
  point->role = PointRole::kUncounted;
  if (time_ns == 0 || !DecodeTotal(state, &point->total)) point.reset();
  return point;
}

// Returns whether the cell's values may include all that the total has, and so all earlier points.
bool HasCountedAll(const api::Histogram& cell, const storage::v1::RunningTotal& total) {
  return KindOf(total) == api::MetricKind::kCounter
             ? total.sum() > 0 && cell.summary().sum >= total.sum()
             : total.count() > 0 && cell.summary().count >= total.count();
}

// A malformed cell is said to have it, so that it is read and found out.
bool HasStream(absl::string_view payload, uint64_t stream) {
  api::EncodedCell cell;
  bool has_last_point = false;
  return !api::SplitCell(payload, &cell) ||
         !api::ForEachLastPoint(cell.last_points,
                                [&](uint64_t one, auto...) { has_last_point |= one == stream; }) ||
         has_last_point || !ForEachChain(cell.points, [stream](const EncodedChain& chain) {
           return chain.stream != stream;
         });
}

// Returns whether the chain has the time itself, or the stream's next point with the one before.
bool FindInChain(const PointChain* chain, CellPlace place, uint64_t time_ns,
                 PointPlacer::Neighbours* around) {
  if (chain == nullptr) return false;
  const auto next = FirstFrom(*chain, time_ns);
  if (next == chain->end() || next->role == PointRole::kCopy) return false;
  if (next->time_ns == time_ns) {
    around->same = *next;
    return true;
  }
  if (!next->counts()) return false;
  around->after = *next;
  around->after_place = place;
  if (next != chain->begin()) around->before = *std::prev(next);
  return true;
}

}  // namespace

std::optional<TotalPoint> CountedPointOf(const api::Histogram& cell, uint64_t stream) {
  for (const api::LastPoint& last_point : cell.last_points()) {
    if (last_point.stream == stream) return PointOfLastPoint(last_point.time_ns, last_point.state);
  }
  return std::nullopt;
}

bool AddsReset(const TotalPoint& point, const PointPlacer::Neighbours& around) {
  if (!around.after.has_value()) return Falls(around.before, point);
  return int{Falls(around.before, point)} + int{Falls(point, *around.after)} >
         int{Falls(around.before, *around.after)};
}

bool IsAmongDeleted(const TotalPoint& point, const PointPlacer::Neighbours& around,
                    const StreamLastPoint* newest, uint64_t now_ms) {
  return newest != nullptr && point.time_ns <= newest->time_ns && !around.before.has_value() &&
         !around.after.has_value() && !around.is_before_counted &&
         point.time_ms() + kSeriesLiveMs > now_ms;
}

bool PointPlacer::is_full() {
  if (!first_load_.has_value()) first_load_ = load_;
  return load_ > *first_load_ + kPlacerLoadMax;
}

PointPlacer::Cell& PointPlacer::Keep(CellPlace place, const RowView& row) {
  const auto [entry, is_new] = cells_.try_emplace({place.start_ms, place.level});
  Cell& cell = entry->second;
  if (!is_new) return cell;
  cell.header = row;
  if (!cell.rest.Join(levels_.BucketsJoined(std::min(place.level, levels_.last()))) ||
      (!row.payload.empty() && !cell.rest.AddEncoded(row.payload))) {
    status_.Update(DamagedSeriesRow());
  }
  cell.chains.Add(cell.rest.points());
  cell.rest.set_points("");
  load_ += row.payload.size() + cell.chains.load();
  return cell;
}

PointPlacer::Cell& PointPlacer::Open(CellPlace place) {
  if (head_ == nullptr || place.start_ms > head_->newest_ms ||
      cells_.contains({place.start_ms, place.level})) {
    return Keep(place, {});
  }
  const auto row = ReadRow(scope_, CellKey(series_, place.start_ms, place.level), version_, batch_);
  status_.Update(row.status());
  return Keep(place, row.ok() && row->has_value() ? RowView{**row, (*row)->payload()} : RowView());
}

// Unless they are in memory, it first reads the long cells that reach over the beginning.
void PointPlacer::ForEachCell(uint64_t stream, uint64_t from_ms, const uint64_t* until_ms,
                              Visitor visit) {
  const uint64_t first_ms = levels_.StartOf(0, from_ms);
  for (int level = levels_.last(); level > 0; --level) {
    const CellPlace place{levels_.StartOf(level, from_ms), level};
    if (place.start_ms < first_ms && !visit(place, &Open(place))) return;
  }
  Key next = {first_ms, 0};
  // Visits the kept cells before a key. Returns false at the end.
  const auto visit_kept = [&](Key end) {
    for (auto cell = cells_.lower_bound(next); cell != cells_.end() && cell->first < end; ++cell) {
      const CellPlace place{cell->first.first, cell->first.second};
      if (place.start_ms > *until_ms || !visit(place, &cell->second)) return false;
    }
    next = end;
    return true;
  };
  bool goes_on = true;
  const auto visit_row = [&](absl::string_view key, const RowView& row) {
    const std::optional<CellPlace> place = PlaceOfCell(series_, key);
    if (!place.has_value()) status_.Update(DamagedSeriesRow());
    if (!place.has_value() || place->start_ms > *until_ms) return false;
    if (HasStream(row.payload, stream)) Keep(*place, row);
    return goes_on = visit_kept({place->start_ms, place->level + 1});
  };
  if (head_ != nullptr) {
    status_.Update(ForEachRow(scope_, CellKey(series_, first_ms, 0), CellsEnd(series_), version_,
                              batch_, visit_row));
  }
  if (goes_on) visit_kept({kNeverMs, 0});
}

PointPlacer::Neighbours PointPlacer::Locate(uint64_t stream, uint64_t time_ns,
                                            const StreamLastPoint* newest) {
  Neighbours around;
  if (newest == nullptr) return around;
  if (time_ns > newest->time_ns) {
    around.before = PointOfLastPoint(newest->time_ns, newest->total);
    return around;
  }
  around = FindNext(stream, time_ns);
  if (!around.same.has_value() && !around.after.has_value()) FindBefore(stream, time_ns, &around);
  return around;
}

PointPlacer::Neighbours PointPlacer::FindNext(uint64_t stream, uint64_t time_ns) {
  Neighbours around;
  // The points of one request mostly share their neighbour, however far away that is.
  const uint64_t block_ms = levels_.StartOf(levels_.last(), time_ns / kPointNsPerMs);
  for (auto cell = cells_.lower_bound({block_ms, 0}); cell != cells_.end(); ++cell) {
    const CellPlace place{cell->first.first, cell->first.second};
    if (FindInChain(cell->second.chains.Find(stream), place, time_ns, &around)) return around;
  }
  FindAfter(stream, time_ns, kNeverMs, &around);
  return around;
}

PointPlacer::Neighbours PointPlacer::FindSame(uint64_t stream, uint64_t time_ns) {
  Neighbours around;
  FindAfter(stream, time_ns, time_ns / kPointNsPerMs, &around);
  Neighbours found;
  found.same = std::move(around.same);
  return found;
}

void PointPlacer::FindAfter(uint64_t stream, uint64_t time_ns, uint64_t until_ms,
                            Neighbours* around) {
  const uint64_t time_ms = time_ns / kPointNsPerMs;
  ForEachCell(stream, time_ms, &until_ms, [&](CellPlace place, Cell* cell) {
    const PointChain* const chain = cell->chains.Find(stream);
    if (FindInChain(chain, place, time_ns, around)) return false;
    if (chain != nullptr && !chain->empty() && chain->back().time_ns >= time_ns)
      until_ms = std::min(until_ms, FirstFrom(*chain, time_ns)->time_ms());
    std::optional<TotalPoint> counted = CountedPointOf(cell->rest, stream);
    if (!counted.has_value() || counted->time_ns < time_ns) return true;
    until_ms = std::min(until_ms, counted->time_ms());
    around->is_before_counted = true;
    around->is_counted |= place.start_ms <= time_ms || HasCountedAll(cell->rest, counted->total);
    if (counted->time_ns == time_ns) around->same = std::move(counted);
    return !around->same.has_value();
  });
  if (around->after.has_value()) around->is_before_counted = around->is_counted = false;
}

uint64_t PointPlacer::FindLastBlock(uint64_t stream, uint64_t from_ms, uint64_t end_ms) {
  if (head_ == nullptr || from_ms >= end_ms) return from_ms;
  uint64_t last_ms = from_ms;
  const auto visit = [&](absl::string_view key, const RowView& row) {
    const std::optional<CellPlace> place = PlaceOfCell(series_, key);
    if (place.has_value() && HasStream(row.payload, stream))
      last_ms = std::max(last_ms, levels_.StartOf(levels_.last(), place->start_ms));
    return true;
  };
  status_.Update(ForEachRow(scope_, CellKey(series_, from_ms, 0), CellKey(series_, end_ms, 0),
                            version_, batch_, visit));
  return last_ms;
}

// The engine reads only forwards.
void PointPlacer::FindBefore(uint64_t stream, uint64_t time_ns, Neighbours* around) {
  const uint64_t time_ms = time_ns / kPointNsPerMs;
  uint64_t oldest_ms = cells_.empty() ? kNeverMs : cells_.begin()->first.first;
  if (head_ != nullptr) oldest_ms = std::min(oldest_ms, std::ranges::min(head_->oldest_ms));
  std::optional<TotalPoint>& before = around->before;
  const auto offer = [&](const TotalPoint& point) {
    if (point.time_ns < time_ns && (!before.has_value() || point.time_ns > before->time_ns))
      before = point;
  };
  for (uint64_t back_ms = kFirstLookBackMs;; back_ms *= kLookBackFactor) {
    const uint64_t from_ms = time_ms - std::min(time_ms, back_ms);
    // The cells that the search only passes must not be decoded.
    const uint64_t kept_from_ms =
        FindLastBlock(stream, from_ms, levels_.StartOf(levels_.last(), time_ms));
    ForEachCell(stream, kept_from_ms, &time_ms, [&](CellPlace, Cell* cell) {
      if (const auto counted = CountedPointOf(cell->rest, stream)) offer(*counted);
      const PointChain* const chain = cell->chains.Find(stream);
      if (chain == nullptr) return true;
      const auto own =
          std::find_if(std::make_reverse_iterator(FirstFrom(*chain, time_ns)), chain->rend(),
                       [](const TotalPoint& one) { return one.role != PointRole::kCopy; });
      if (own != chain->rend()) offer(*own);
      return true;
    });
    if (from_ms <= oldest_ms || (before.has_value() && before->time_ms() >= from_ms)) break;
  }
  around->is_counted |= around->is_before_counted && before.has_value() && !before->counts();
}

bool PointPlacer::Insert(uint64_t stream, TotalPoint point, const Neighbours& around, int level,
                         absl::string_view unit) {
  CHECK(!around.same.has_value() && point.role != PointRole::kCopy);
  const bool is_linked = point.counts() && around.before.has_value();
  const size_t load = LoadOfPoint(point.total) +
                      (is_linked ? LoadOfPoint(around.before->total) : 0) +
                      (around.after.has_value() ? LoadOfPoint(around.after->total) : 0);
  for (; level >= 0; --level) {
    Cell& cell = Open({levels_.StartOf(level, point.time_ms()), level});
    if (!cell.chains.HasRoom(load, CellChains::kOwnLoadMax)) continue;
    const bool shares_cell = around.after.has_value() && &cell == &Open(around.after_place);
    if (!shares_cell && !Link(stream, point, around)) return false;
    cell.rest.Describe(KindOf(point.total), unit);
    cell.is_changed = true;
    point.follows_thinned = around.after.has_value() && around.after->follows_thinned;
    if (is_linked) cell.chains.Put(stream, CopyOf(*around.before), 0);
    cell.chains.Put(stream, std::move(point), load);
    return true;
  }
  return false;
}

bool PointPlacer::Link(uint64_t stream, const TotalPoint& point, const Neighbours& around) {
  if (!around.after.has_value()) return true;
  const TotalPoint& after = *around.after;
  Cell& present = Open(around.after_place);
  const size_t load = LoadOfPoint(point.total) + LoadOfPoint(after.total);
  for (int level = around.after_place.level; level >= 0; --level) {
    Cell& cell = Open({levels_.StartOf(level, after.time_ms()), level});
    if (!cell.chains.HasRoom(load, CellChains::kLoadMax)) continue;
    cell.chains.Put(stream, CopyOf(point), load);
    cell.is_changed = present.is_changed = true;
    if (&cell == &present) return true;
    cell.rest.Describe(present.rest.kind(), present.rest.unit());
    cell.chains.Put(stream, after, 0);
    present.chains.GiveAway(stream, after.time_ns);
    return true;
  }
  return false;
}

absl::Status PointPlacer::Finish(std::vector<PlacedCell>* changed) {
  for (auto& [key, cell] : cells_) {
    if (!cell.chains.ok()) status_.Update(DamagedSeriesRow());
    if (!cell.is_changed || !status_.ok()) continue;
    cell.rest.set_points(cell.chains.Encode());
    changed->push_back({{key.first, key.second}, cell.rest.Encode()});
  }
  return status_;
}

}  // namespace rasputin::kv
