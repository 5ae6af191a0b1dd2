// See relief.h.

#include "range/placement/relief.h"

#include <algorithm>

#include "range/placement/needs.h"
#include "range/types/descriptor.h"
#include "range/types/headroom.h"
#include "rasputin/type/v1/load.pb.h"

namespace rasputin::range {
namespace {

using Range = PlacementModel::Range;
using Store = PlacementModel::Store;
using type::v1::ProcessorLoad;

// A store is in use if it has served this many requests a second in the last five minutes.
constexpr double kInUseRequests = 200;
// The target must stay below this part of the source's level, or the move only shifts the problem.
constexpr double kTargetLevelMax = 0.9;
// A copy slows its stores down, and so distorts the loads for a while. A further copy must then
// close a gap of this part of the mean load, or each copy would call for the next.
constexpr consensus::Duration kCopyDistortsFor = std::chrono::seconds(30);
constexpr double kDistortedGapMin = 0.6;
// A leader measures for some seconds, and may then wait for moves that are under way.
constexpr consensus::Duration kCutComesWithin = std::chrono::seconds(40);

const ProcessorLoad* ProcessorOf(const PlacementModel& model, uint32_t store) {
  const PlacementStore* view = model.stores()[store].view;
  return view == nullptr || !view->processor.has_value() ? nullptr : &*view->processor;
}

bool SpreadsLoad(const PlacementModel& model, const Range& range) {
  return model.rules().spreads_load || range.view->spreads_load;
}

bool CanShareLead(const PlacementModel& model, uint32_t from, uint32_t to) {
  const ProcessorLoad* target = ProcessorOf(model, to);
  const double level = model.stores()[to].led_demand / model.stores()[from].led_demand;
  return target != nullptr && HidesRoomToLead(*ProcessorOf(model, from), *target, level);
}

bool CanHoldMore(const PlacementModel& model, uint32_t from, uint32_t to) {
  if (CanRelieve(model, from, to)) return true;
  const ProcessorLoad* source = ProcessorOf(model, from);
  const ProcessorLoad* target = ProcessorOf(model, to);
  const double held = model.stores()[from].demand;
  return source != nullptr && target != nullptr && held > 0 &&
         HidesRoomToHold(*source, *target, model.stores()[to].demand / held);
}

}  // namespace

bool CanRelieve(const PlacementModel& model, uint32_t from, uint32_t to) {
  const ProcessorLoad* source = ProcessorOf(model, from);
  const ProcessorLoad* target = ProcessorOf(model, to);
  return source != nullptr && target != nullptr && Relieves(*source, *target);
}

std::optional<ReliefMove> FindRelief(const PlacementModel& model, uint32_t from) {
  const ProcessorLoad* source = ProcessorOf(model, from);
  if (source == nullptr || !IsNearLimit(*source) || !model.stores()[from].active)
    return std::nullopt;
  const double level = model.stores()[from].led_demand;
  std::optional<ReliefMove> best;
  double best_level = level;
  for (size_t i = 0; i < model.ranges().size(); ++i) {
    const Range& range = model.ranges()[i];
    if (range.leader != from || range.demand <= 0) continue;
    if (range.view->id.value() == kMetaRangeId) continue;
    // A replica may have been moved only to make room for the leadership.
    if (range.view->moved_replica ? !IsSettled(model, range) : !MayMoveFreely(model, range))
      continue;
    for (const uint32_t to : range.voters) {
      const Store& target = model.stores()[to];
      if (!target.steady || target.id == range.view->leadership_left) continue;
      if (!model.AllowsHandover(range, to)) continue;
      if (!CanRelieve(model, from, to) && !CanShareLead(model, from, to)) continue;
      const double target_level =
          (target.led_demand + range.demand) / RelativeCapacity(*source, *ProcessorOf(model, to));
      const double higher = std::max(level - range.demand, target_level);
      if (target_level >= kTargetLevelMax * level || higher >= best_level) continue;
      best = ReliefMove{i, to};
      best_level = higher;
    }
  }
  return best;
}

bool AwaitsCut(const PlacementModel& model, const Range& range) {
  if (!IsLarge(*range.view) || range.demand <= 0 || range.leader == kNoStore) return false;
  const PlacementStore* leader = model.stores()[range.leader].view;
  return leader != nullptr && leader->near_limit_for < kCutComesWithin;
}

// A range may only look idle, between two loads or just after a split. On another machine it does
// no harm then, but on the same machine it would.
bool MayBalanceLeader(const PlacementModel& model, const Range& range, uint32_t to) {
  const ProcessorLoad* source = ProcessorOf(model, range.leader);
  const ProcessorLoad* target = ProcessorOf(model, to);
  if (source == nullptr || SpreadsLoad(model, range)) return true;
  if (range.demand > 0) return false;
  return model.stores()[range.leader].view->peak_requests_per_second < kInUseRequests ||
         (target != nullptr && !ShareMachine(*source, *target));
}

bool MayBalanceReplica(const PlacementModel& model, const Range& range, uint32_t from,
                       uint32_t to) {
  if (SpreadsLoad(model, range)) return true;
  const Store& a = model.stores()[from];
  const Store& b = model.stores()[to];
  const double bytes_gain =
      model.bytes().Gain(a.bytes, b.bytes, static_cast<double>(range.view->size_bytes));
  // A copy takes time from clients that already wait, so it must do more than even out numbers.
  if (model.is_strained() && range.demand > 0 && bytes_gain <= 0) {
    if (range.view->id.value() == kMetaRangeId) return false;
    if (model.demand().Gain(a.demand, b.demand, range.replica_demand) <= 0) return false;
    const double gap = model.demand().Level(a.demand) - model.demand().Level(b.demand);
    if (gap < kDistortedGapMin && model.since_copy() < kCopyDistortsFor) return false;
  }
  if (ProcessorOf(model, from) == nullptr || CanHoldMore(model, from, to)) return true;
  // A leadership can only go where a replica is.
  if (range.leader != kNoStore && CanHoldMore(model, range.leader, to)) return true;
  return model.CountGain(range, from, to) + bytes_gain > 0;
}

}  // namespace rasputin::range
