// See series_editor.h. This part joins restored streams to those of live senders [C-57].

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "api/timeseries/cell_parts.h"
#include "kv/timeseries/chain_ids.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/point_placer.h"
#include "kv/timeseries/running_total.h"
#include "kv/timeseries/series_editor.h"

namespace rasputin::kv {

const SeriesEditor::Guests& SeriesEditor::ListGuests() {
  if (guests_.has_value()) return *guests_;
  guests_.emplace();
  storage::v1::RunningTotal total;
  const auto add = [&](const StreamMark& mark) {
    if (mark.stream != ChainOfLineage(static_cast<uint32_t>(mark.stream >> 32))) {
      guests_->parted.insert(GuestOf(ApartFromRelatives(mark.stream)));
    } else if (DecodeTotal(mark.total, &total)) {
      guests_->chains.emplace(total.guest(), mark.stream);
    }
    return false;
  };
  SearchMarks(add, /*rows_max=*/~size_t{0});
  return *guests_;
}

uint64_t SeriesEditor::ChainOfGuest(uint32_t guest) {
  const auto& chains = ListGuests().chains;
  const auto found = chains.find(guest);
  return found == chains.end() ? 0 : found->second;
}

std::optional<SeriesEditor::Successor> SeriesEditor::FindSuccessor(const api::Mark& restored) {
  storage::v1::RunningTotal saved;
  if (!fills_ || restored.stream == 0 || restored.time_ns == 0 ||
      FindMark(restored.stream) != nullptr || !DecodeTotal(restored.state, &saved) ||
      saved.is_superseded())
    return std::nullopt;
  const uint64_t apart = ApartFromRelatives(restored.stream);
  storage::v1::RunningTotal live;
  std::optional<StreamMark> relative;
  const auto is_own = [&](const StreamMark& mark) {
    if (mark.time_ns <= restored.time_ns || !DecodeTotal(mark.total, &live)) return false;
    if (live.guest() == 0) return saved.guest() == 0 && mark.stream == apart;
    if (mark.stream == ChainOfLineage(saved.lineage()) && CanFollow(live, saved)) relative = mark;
    return saved.guest() != 0
               ? live.guest() == saved.guest()
               : live.guest() == GuestOf(restored.stream) || live.guest() == GuestOf(apart);
  };
  std::optional<StreamMark> own;
  // A stream has no lineage once it has parted, and had none below cluster version 11.
  const bool has_lineage = saved.lineage() != 0;
  for (const uint64_t chain :
       {has_lineage ? ChainOfLineage(saved.lineage()) : ChainOfGuest(GuestOf(restored.stream)),
        has_lineage ? 0 : ChainOfGuest(GuestOf(apart)), apart}) {
    const StreamMark* const mark = chain == 0 || own.has_value() ? nullptr : FindMark(chain);
    if (mark != nullptr && is_own(*mark)) own = *mark;
  }
  if (!own.has_value()) own = SearchMarks(is_own, kRelativeRowsMax);
  if (own.has_value()) {
    saved.set_guest(live.guest());
    return Successor{*own, api::Mark{own->stream, restored.time_ns, saved.SerializeAsString()}};
  }
  if (!relative.has_value()) return std::nullopt;
  return Successor{*std::move(relative), std::nullopt};
}

// The first sender of a lineage gets the shared chain, and after a loss that may be another one.
std::optional<PointPlacer::Neighbours> SeriesEditor::FindUsurper(
    const api::Mark& restored, const std::vector<api::Mark>& marks) {
  storage::v1::RunningTotal saved;
  if (!fills_ || !DecodeTotal(restored.state, &saved) || saved.guest() == 0) return std::nullopt;
  const StreamMark* const newest = FindMark(restored.stream);
  if (newest == nullptr || newest->time_ns <= restored.time_ns) return std::nullopt;
  PointPlacer::Neighbours around = Placer().Locate(restored.stream, restored.time_ns + 1, newest);
  if (!around.after.has_value() || around.after->total.guest() == saved.guest())
    return std::nullopt;
  const bool is_linked = around.before.has_value() && around.before->time_ns >= restored.time_ns &&
                         around.before->total.guest() == saved.guest();
  if (is_linked) return std::nullopt;
  const auto was_apart = [&](const api::Mark& mark) {
    return GuestOf(ApartFromRelatives(mark.stream)) == around.after->total.guest();
  };
  if (CanFollow(around.after->total, saved) && std::ranges::none_of(marks, was_apart) &&
      !ListGuests().parted.contains(saved.guest()))
    return std::nullopt;
  return around;
}

bool SeriesEditor::MayBeCountedAgain(const std::vector<api::Mark>& marks) {
  const auto is_counted_again = [&](const api::Mark& restored) {
    if (placer_.has_value() && placer_->is_full()) FlushPoints();
    std::optional<PointPlacer::Neighbours> around = FindUsurper(restored, marks);
    const std::optional<Successor> successor = FindSuccessor(restored);
    if (successor.has_value() && !successor->link.has_value())
      around = Placer().Locate(successor->newest.stream, restored.time_ns + 1, &successor->newest);
    return around.has_value() && around->after.has_value() &&
           around->after->role == PointRole::kFromZero;
  };
  const bool is_found = fills_ && std::ranges::any_of(marks, is_counted_again);
  FlushPoints();
  return is_found;
}

// Without room, the later point counts from the one before, which it has done so far.
void SeriesEditor::LinkRestored(const api::Mark& restored, const StreamMark& newest) {
  TotalPoint point;
  point.time_ns = restored.time_ns;
  if (point.time_ns == 0 || !DecodeTotal(restored.state, &point.total)) return;
  const auto around = Placer().Locate(restored.stream, point.time_ns + 1, &newest);
  // A roll-up has dropped that point, and the restored cell is about to be deleted.
  const bool is_rolled_up = around.after.has_value() && around.after->follows_thinned;
  const bool is_foreign = fills_ && around.after.has_value() &&
                          around.after->total.guest() != point.total.guest() &&
                          !CanFollow(around.after->total, point.total);
  if (!is_rolled_up && !is_foreign &&
      (!around.before.has_value() || around.before->time_ns < point.time_ns))
    Placer().Link(restored.stream, point, around);
}

void SeriesEditor::RestoreMarks(const std::vector<api::Mark>& marks, bool links) {
  for (const api::Mark& mark : marks) {
    if (mark.stream == 0) continue;
    if (placer_.has_value() && placer_->is_full()) FlushPoints();
    if (const auto usurper = FindUsurper(mark, marks)) {
      Placer().Cut(mark.stream, *usurper);
    } else if (const std::optional<Successor> successor = FindSuccessor(mark)) {
      if (successor->link.has_value()) LinkRestored(*successor->link, successor->newest);
    } else if (const StreamMark* const found = FindMark(mark.stream);
               found == nullptr || found->time_ns < mark.time_ns) {
      SetMark(found, mark.stream, mark.time_ns, mark.state);
    } else if (links && found->time_ns > mark.time_ns) {
      LinkRestored(mark, *found);
    }
  }
  FlushPoints();
}

}  // namespace rasputin::kv
