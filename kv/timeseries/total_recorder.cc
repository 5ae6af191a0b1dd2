// See total_recorder.h.

#include "kv/timeseries/total_recorder.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "api/timeseries/histogram.h"
#include "kv/timeseries/running_total.h"

namespace rasputin::kv {
namespace {

using storage::v1::RecordedCell;
using storage::v1::RunningTotal;

// The search for another writer looks at this many streams of a series.
constexpr size_t kWritersMax = 32;

// Only commands without `by_identity` store a sender identity, or supersede a total.
bool IsOfOlderCommand(const RunningTotal& total) {
  return total.lineage() != 0 || total.is_superseded();
}

}  // namespace

// The front end has checked the total, so one that is impossible can be left out.
CellFate TotalRecorder::Record(CellPlace place, const RecordedCell& cell) {
  if (WasParted(cell)) {
    RecordedCell apart = cell;
    apart.set_stream(cell.former_stream());
    apart.clear_former_stream();
    return Record(place, apart);
  }
  TotalPoint point;
  if (!DecodeTotal(cell.total(), &point.total)) return CellFate::kRecorded;
  point.time_ns = cell.time_ms() * kPointNsPerMs + cell.nanoseconds();
  point.role = cell.may_be_counted() ? PointRole::kOwn : PointRole::kFromZero;
  const bool is_native = !point.total.native().empty();
  const bool has_start = cell.lineage() != 0;
  rows_->head().is_by_identity |= has_start;
  Neighbours around = Locate(cell, point.time_ns);
  for (uint64_t tries = 1; around.same.has_value(); ++tries) {
    if (is_native || !HasGrown(point.total, around.same->total))
      return has_start && Falls(around.same, point) ? CellFate::kFallen : CellFate::kRecorded;
    if (tries == kEqualTimesMax) return CellFate::kLeftOut;
    around = Locate(cell, ++point.time_ns);
  }
  if (!is_native && !around.before.has_value() &&
      IsAmongDeleted(point, around, rows_->FindLastPoint(cell.stream()), rows_->now_ms()))
    return CellFate::kLeftOut;
  if (has_start) {
    if (const std::optional<CellFate> refusal = Admit(cell, &point, &around)) return *refusal;
  } else if (!is_native && around.after.has_value() && AddsReset(point, around)) {
    // If a late total were taken for a reset, the sender's whole past would count again.
    return CellFate::kLeftOut;
  }
  // A later cell's plain values have all growth since the point before, or since zero.
  const bool has_origin =
      point.role == PointRole::kFromZero || (!is_native && around.before.has_value());
  if (around.is_counted || (around.is_before_counted && has_origin)) {
    if (!is_native) return CellFate::kRecorded;
    point.role = PointRole::kUncounted;
  }
  if (cell.is_gauge()) point.role = PointRole::kUncounted;
  return Put(place, cell, std::move(point), around) ? CellFate::kRecorded : CellFate::kLeftOut;
}

bool TotalRecorder::WasParted(const RecordedCell& cell) {
  if (cell.former_stream() == 0 || !rows_->exists() ||
      rows_->FindLastPoint(cell.stream()) != nullptr)
    return false;
  const StreamLastPoint* const former = rows_->FindLastPoint(cell.former_stream());
  RunningTotal total;
  if (former == nullptr || !DecodeTotal(former->total, &total) || total.is_superseded())
    return false;
  if (!IsOfOlderCommand(total)) return true;
  // A writer that has gone on already has lost its sender identity.
  const auto is_other_writer = [&](const StreamLastPoint& other) {
    return other.stream != cell.former_stream() && other.stream != ChainOfSender(cell.lineage()) &&
           DecodeTotal(other.total, &total) && !total.is_superseded() &&
           (total.lineage() == cell.lineage() || total.lineage() == 0);
  };
  return rows_->SearchLastPoints(is_other_writer, kWritersMax).has_value();
}

TotalRecorder::Neighbours TotalRecorder::Locate(const RecordedCell& cell, uint64_t time_ns) {
  const StreamLastPoint* const newest = rows_->FindLastPoint(cell.stream());
  return cell.is_gauge() && newest != nullptr && time_ns <= newest->time_ns
             ? rows_->Placer().FindSame(cell.stream(), time_ns)
             : rows_->Placer().Locate(cell.stream(), time_ns, newest);
}

std::optional<CellFate> TotalRecorder::Admit(const RecordedCell& cell, TotalPoint* point,
                                             Neighbours* around) {
  std::optional<Past> past;
  if (!around->before.has_value() || IsOfOlderCommand(around->before->total))
    past = FindPast(cell, around->before);
  if (past.has_value()) {
    if (past->last.time_ns >= point->time_ns) return CellFate::kLeftOut;
    // A first point that counts would do so from an older one, once their cells are joined.
    if (!past->is_own) point->role = PointRole::kUncounted;
    if (past->is_own) around->before = past->last;
  }
  // The test for a step is the cheaper one.
  const auto is_lower = [&] {
    return point->counts() && around->before.has_value() &&
           !IsStep(around->before->total, point->total) && Falls(around->before, *point);
  };
  while (is_lower()) {
    const uint64_t chain = past.has_value() ? past->chain : cell.stream();
    if (!NoteFall(chain, cell, point->time_ns)) return CellFate::kFallen;
    past.reset();
    *around = Locate(cell, point->time_ns);
  }
  if (around->after.has_value() && !CanFollow(around->after->total, point->total))
    return CellFate::kFallen;
  return std::nullopt;
}

// Of two last points with one time, that of the stream itself knows more.
std::optional<TotalRecorder::Past> TotalRecorder::FindPast(
    const RecordedCell& cell, const std::optional<TotalPoint>& before) {
  std::optional<Past> past;
  if (before.has_value()) past = {cell.stream(), *before, !before->total.is_superseded()};
  const uint64_t former = cell.former_stream() == 0 ? cell.stream() : cell.former_stream();
  for (const uint64_t chain : {former, ChainOfSender(cell.lineage())}) {
    const StreamLastPoint* const last_point = rows_->FindLastPoint(chain);
    if (last_point == nullptr) continue;
    Past one{chain, {last_point->time_ns, PointRole::kCopy, false, {}}};
    RunningTotal& total = one.last.total;
    one.is_own = DecodeTotal(last_point->total, &total) && !total.is_superseded() &&
                 (chain == former || total.guest() == former);
    if (chain == cell.stream() && one.is_own) continue;  // Its points have been searched.
    total.clear_guest();
    total.clear_lineage();
    if (!past.has_value() ||
        std::pair(one.last.time_ns, one.is_own) > std::pair(past->last.time_ns, past->is_own))
      past = std::move(one);
  }
  return past;
}

bool TotalRecorder::NoteFall(uint64_t chain, const RecordedCell& cell, uint64_t time_ns) {
  const StreamLastPoint* const newest = rows_->FindLastPoint(cell.stream());
  if (newest != nullptr && newest->time_ns >= time_ns) return false;
  const StreamLastPoint* const last_point = rows_->FindLastPoint(chain);
  if (last_point == nullptr ||
      (last_point->fall.has_value() && last_point->fall->until_ns >= time_ns))
    return false;
  StreamFall fall = last_point->fall.value_or(StreamFall{time_ns, time_ns, 0, cell.total()});
  // The rest of a pause is silence. If none of it counted, a slow sender would be refused for ever.
  fall.lasted_ns += std::min(time_ns - fall.until_ns, kStreamPauseMs * kPointNsPerMs);
  fall.until_ns = time_ns;
  if (fall.lasted_ns < kLastingFallMs * kPointNsPerMs) {
    rows_->SetFall(*last_point, std::move(fall));
    return false;
  }
  TotalPoint baseline{fall.time_ns, PointRole::kUncounted, false, {}};
  if (!rows_->Expect(DecodeTotal(fall.total, &baseline.total))) return false;
  // If no cell takes it, the copy before the next point is enough.
  const int level = rows_->levels().LevelFor(baseline.time_ms(), rows_->now_ms());
  if (level < rows_->levels().size())
    rows_->Placer().Insert(cell.stream(), std::move(baseline), {}, level, cell.unit());
  rows_->SetLastPoint(rows_->FindLastPoint(cell.stream()), cell.stream(), fall.time_ns, fall.total);
  return true;
}

bool TotalRecorder::Put(CellPlace place, const RecordedCell& cell, TotalPoint point,
                        const Neighbours& around) {
  // A late point may know better that the stream has a past, so it takes a first total back.
  const bool precedes_first = !around.before.has_value() && around.after.has_value() &&
                              around.after->role == PointRole::kFromZero;
  const uint64_t born_ms = precedes_first ? around.after->total.born_after_ms() : 0;
  if (born_ms != 0 && point.time_ms() > born_ms && point.role == PointRole::kOwn) {
    point.role = PointRole::kFromZero;
    point.total.set_born_after_ms(born_ms);
  }
  const uint64_t time_ns = point.time_ns;
  const PointRole role = point.role;
  const bool is_native = !point.total.native().empty();
  const bool is_baseline =
      role == PointRole::kUncounted || (role == PointRole::kOwn && !around.before.has_value());
  const bool loses_values =
      is_baseline && !is_native && HasGrown(point.total, RunningTotal::default_instance());
  const bool is_kept =
      rows_->Placer().Insert(cell.stream(), std::move(point), around, place.level, cell.unit());
  const StreamLastPoint* const last_point = rows_->FindLastPoint(cell.stream());
  const bool is_newest = last_point == nullptr || last_point->time_ns < time_ns;
  if (!is_kept && (is_native || !is_newest)) return false;
  if (loses_values && (is_newest || precedes_first)) baselines_->push_back(cell.place());
  if (is_newest) rows_->SetLastPoint(last_point, cell.stream(), time_ns, cell.total());
  if (!is_kept) CountInCell(place, cell, time_ns, role, around);
  return true;
}

void TotalRecorder::CountInCell(CellPlace place, const RecordedCell& cell, uint64_t time_ns,
                                PointRole role, const Neighbours& around) {
  RunningTotal total;
  if (!rows_->Expect(DecodeTotal(cell.total(), &total))) return;
  rows_->FlushPoints();
  const std::string key = rows_->KeyOf(place);
  api::Histogram values;
  rows_->Load(key, place, &values);
  values.Describe(KindOf(total), cell.unit());
  const RunningTotal* const before = around.before.has_value() ? &around.before->total : nullptr;
  if (role == PointRole::kFromZero || (role == PointRole::kOwn && before != nullptr))
    AddGrowth(total, before, cell.time_ms(), &values);
  rows_->Expect(values.AddLastPoint({cell.stream(), time_ns, cell.total()}));
  rows_->Write(key, place, values.Encode());
}

}  // namespace rasputin::kv
