// Needs in order of urgency, a target for each, and what is left of the limits for balance; see
// planner.h. Pure.

#include "range/placement/planner.h"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "range/placement/copyset_moves.h"
#include "range/placement/lanes.h"
#include "range/placement/model.h"
#include "range/placement/needs.h"
#include "range/placement/reasons.h"
#include "range/placement/relief.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using Range = PlacementModel::Range;
using Store = PlacementModel::Store;

// A move for balance has to lower the cost by so much; what it costs is weighed by the tolerances.
constexpr double kGainMin = 1e-9;
// Targets whose costs rise by about the same are equals.
constexpr double kRiseStep = 0.01;
// So many stores are tried as source or target of a move before the plan is called balanced.
constexpr size_t kUnevenStoresMax = 3;
// Moves that gain at least so much of what the best one gains are its equals.
constexpr double kEqualGain = 0.8;
// So many equals are compared by the sets of stores they make.
constexpr size_t kEqualsMax = 2000;

struct Candidate {
  size_t range = 0;
  uint32_t from = kNoStore;
  uint32_t to = kNoStore;
  double gain = 0;
  std::vector<RangeMove::Step> rest = {};  // The gain includes these further steps.
};

class Planner {
 public:
  Planner(const PlacementSnapshot& snapshot, const PlacementRules& rules)
      : snapshot_(snapshot), model_(snapshot, rules) {}

  PlacementPlan Plan();

 private:
  void PlanNeeds();
  // False: there is no target for it.
  bool PlanNeed(const PlacementNeed& need);
  // Lets a leftover learner that has its copy replace a voter, if that is better than
  // removing it. Returns false if not.
  bool KeepCopy(size_t index, uint32_t learner);
  // Returns whether a store could meet the need if its disk had more room.
  bool LacksOnlyRoom(const Range& range, const PlacementNeed& need) const;
  uint32_t PickTarget(const PlacementNeed& need);
  uint32_t PickLeader(const Range& range) const;
  bool MayHold(const Range& range, MoveCause cause, uint32_t from, uint32_t to) const;
  void Emit(MoveKind kind, MoveCause cause, size_t range, uint32_t from, uint32_t to);

  void RelieveStores();
  void BalanceLeaders();
  void GoOnWithRangeMoves();
  void BalanceReplicas();
  // The stores with a cost, the most uneven first.
  std::vector<uint32_t> UnevenStores(double (PlacementModel::*cost)(uint32_t) const) const;
  Candidate FindTransfer(uint32_t uneven) const;
  std::vector<Candidate> FindReplacements(uint32_t uneven) const;
  // Returns true if the range is to move whole or not at all.
  bool AddRangeMoves(size_t index, uint32_t uneven, std::vector<Candidate>* found) const;
  // Returns the steps that are left of a move of the whole range, if it should take them.
  std::optional<RangeMove> FindRest(const Range& range) const;
  Candidate PickReplacement(const std::vector<Candidate>& candidates);

  void Report();

  const PlacementSnapshot& snapshot_;
  PlacementModel model_;
  const Lanes lanes_{model_};
  const CopysetMoves copyset_moves_{model_};
  const bool has_only_voters_ = std::ranges::any_of(
      model_.ranges(), [](const Range& range) { return range.voters.size() == 1; });
  PlacementPlan plan_;
  PlacementObstacles obstacles_;
  std::set<size_t> moving_whole_;  // The model counts these ranges as if they had arrived.
  bool repairs_left_ = false;      // Some need is planned, or waits for a place.
  // A large range waits for a slot, so balance goes on only with small ones that are busy.
  bool only_relieves_ = false;
};

PlacementPlan Planner::Plan() {
  PlanNeeds();
  if (!repairs_left_) GoOnWithRangeMoves();
  RelieveStores();
  BalanceLeaders();
  if (!repairs_left_) BalanceReplicas();
  Report();
  return std::move(plan_);
}

void Planner::PlanNeeds() {
  std::vector<std::vector<PlacementNeed>> ranges;
  for (size_t i = 0; i < model_.ranges().size(); ++i) {
    std::vector<PlacementNeed> needs = FindNeeds(model_, i, &obstacles_);
    if (!needs.empty()) ranges.push_back(std::move(needs));
  }
  // Handovers cost little and go first, but for those of an alignment: it waits for all repairs.
  const auto order = [](const std::vector<PlacementNeed>& needs) {
    const PlacementNeed& first = needs.front();
    const bool early = first.kind == MoveKind::kTransferLease && first.cause != MoveCause::kAlign;
    return std::make_pair(!early, first.cause);
  };
  std::stable_sort(ranges.begin(), ranges.end(),
                   [&order](const auto& a, const auto& b) { return order(a) < order(b); });
  for (const std::vector<PlacementNeed>& needs : ranges) {
    for (const PlacementNeed& need : needs) {
      if (PlanNeed(need)) break;
    }
  }
}

bool Planner::PlanNeed(const PlacementNeed& need) {
  const Range& range = model_.ranges()[need.range];
  const bool align = need.cause == MoveCause::kAlign;
  // The left range may have been moved since the need was found.
  if (align && (repairs_left_ || model_.ranges()[range.align_with].busy)) return false;
  const bool others_left = repairs_left_;
  if (need.kind != MoveKind::kTransferLease && !align) repairs_left_ = true;
  // A zone that comes back calls for thousands of handovers, which must not crowd repairs out.
  const bool queues = need.cause == MoveCause::kPreference &&
                      need.kind == MoveKind::kTransferLease && !model_.HasTransferSlot();
  if (queues || plan_.moves.size() >= kMovesListedMax) {
    ++plan_.moves_unlisted;
    return true;
  }
  if (need.cause == MoveCause::kLeftover && KeepCopy(need.range, need.from)) return true;
  uint32_t to = kNoStore;
  if (need.kind == MoveKind::kTransferLease) {
    to = PickLeader(range);
  } else if (need.kind != MoveKind::kRemove) {
    to = PickTarget(need);
  }
  if (to != kNoStore || need.kind == MoveKind::kRemove) {
    Emit(need.kind, need.cause, need.range, need.from, to);
    return true;
  }
  if (need.kind == MoveKind::kTransferLease || need.cause == MoveCause::kSpread) return false;
  if (align) return false;
  ++obstacles_.without_target;
  obstacles_.example_without_target = range.view->id;
  const bool constrained =
      range.collection != nullptr && !range.collection->required_labels.empty();
  if (constrained) ++obstacles_.constrained;
  if (LacksOnlyRoom(range, need)) ++obstacles_.too_large;
  // A requirement that no store meets may stand for ever, and must not hold up other collections.
  // Nor must a lack of room stop the balance, which may make room.
  if (need.cause == MoveCause::kConstraint || need.cause == MoveCause::kNoRoom)
    repairs_left_ = others_left;
  return false;
}

bool Planner::KeepCopy(size_t index, uint32_t learner) {
  const Range& range = model_.ranges()[index];
  if (!IsLarge(*range.view) || range.paired || !range.lagging.empty()) return false;
  if (!std::ranges::all_of(range.voters, [&](uint32_t id) { return model_.stores()[id].active; }))
    return false;
  uint32_t best = kNoStore;
  auto best_key = std::pair(model_.Spread(range, kNoStore, kNoStore),
                            model_.HoldRise(range, learner, -1) - kGainMin);
  for (const uint32_t from : range.voters) {
    if (from == range.leader || !model_.MayBalance(range, from, learner)) continue;
    const auto key =
        std::pair(model_.Spread(range, from, learner), model_.HoldRise(range, from, -1));
    if (key >= best_key) continue;
    best = from;
    best_key = key;
  }
  if (best == kNoStore) return false;
  Emit(MoveKind::kReplace, MoveCause::kBalance, index, best, learner);
  return true;
}

bool Planner::LacksOnlyRoom(const Range& range, const PlacementNeed& need) const {
  for (uint32_t to = 0; to < model_.stores().size(); ++to) {
    const bool votes = std::binary_search(range.voters.begin(), range.voters.end(), to);
    if (votes && (need.cause != MoveCause::kNoRoom || to != need.from)) continue;
    if (model_.stores()[to].active && model_.Allows(range, to) &&
        !model_.HasRoom(range, to, need.cause)) {
      return true;
    }
  }
  return false;
}

bool Planner::MayHold(const Range& range, MoveCause cause, uint32_t from, uint32_t to) const {
  return !std::binary_search(range.voters.begin(), range.voters.end(), to) &&
         model_.Takes(range, to, cause) && !model_.HasSiblingVoter(range, from, to) &&
         KeepsMajority(model_, range, from, to);
}

uint32_t Planner::PickTarget(const PlacementNeed& need) {
  const Range& range = model_.ranges()[need.range];
  const Collisions now = model_.Spread(range, kNoStore, kNoStore);
  uint32_t best = kNoStore;
  auto key_of = [&](uint32_t to) {
    const bool begun = std::binary_search(range.learners.begin(), range.learners.end(), to);
    const bool apart = range.align_with != kNoRange && !HoldsLeft(model_, range, to);
    return std::make_tuple(
        !model_.HasRoom(range, to, MoveCause::kBalance), !begun, apart,
        model_.Spread(range, need.from, to), !model_.HasPreferredVoter(range, need.from, to),
        lanes_.CountStrays(range, need.from, to),
        static_cast<int64_t>(model_.HoldRise(range, to) / kRiseStep),
        !model_.HasSlot(need.kind, range, need.from, to), model_.CopysetCost(range, need.from, to),
        model_.Fill(model_.stores()[to]));
  };
  for (uint32_t to = 0; to < model_.stores().size(); ++to) {
    if (!MayHold(range, need.cause, need.from, to)) continue;
    if (need.cause == MoveCause::kAlign && !HoldsLeft(model_, range, to)) continue;
    if (need.cause == MoveCause::kPreference &&
        !BringsPreferredVoter(model_, range, need.from, to)) {
      continue;
    }
    if (need.cause == MoveCause::kSpread &&
        (!model_.stores()[to].steady || !(model_.Spread(range, need.from, to) < now))) {
      continue;
    }
    if (best == kNoStore || key_of(to) < key_of(best)) best = to;
  }
  return best;
}

uint32_t Planner::PickLeader(const Range& range) const {
  const auto rank_of = [&](uint32_t store) {
    return std::pair(model_.Allows(range, store), IsReadyAndPreferred(model_, range, store));
  };
  uint32_t best = kNoStore;
  for (const uint32_t to : range.voters) {
    if (to == range.leader || !MayLead(model_, range, to)) continue;
    const double gain = model_.LeadGain(range, range.leader, to);
    if (best == kNoStore || rank_of(to) != rank_of(best)) {
      if (best == kNoStore || rank_of(to) > rank_of(best)) best = to;
      continue;
    }
    const double best_gain = model_.LeadGain(range, range.leader, best);
    const bool idler = model_.stores()[to].leaders < model_.stores()[best].leaders;
    if (gain > best_gain + kGainMin || (gain > best_gain - kGainMin && idler)) best = to;
  }
  return best;
}

void Planner::Emit(MoveKind kind, MoveCause cause, size_t range, uint32_t from, uint32_t to) {
  PlacementMove move;
  move.kind = kind;
  move.cause = cause;
  move.range = model_.ranges()[range].view->id;
  if (from != kNoStore) move.from = model_.stores()[from].id;
  if (to != kNoStore) move.to = model_.stores()[to].id;
  move.reason = ExplainMove(model_, kind, cause, range, from, to);
  move.start = model_.HasSlot(kind, model_.ranges()[range], from, to);
  if (move.start) model_.TakeSlot(kind, IsLarge(*model_.ranges()[range].view), from, to);
  model_.Apply(kind, range, from, to);
  plan_.moves.push_back(std::move(move));
}

std::vector<uint32_t> Planner::UnevenStores(double (PlacementModel::*cost)(uint32_t) const) const {
  std::vector<std::pair<double, uint32_t>> costs;
  for (uint32_t i = 0; i < model_.stores().size(); ++i) {
    const double one = model_.stores()[i].steady ? (model_.*cost)(i) : 0;
    if (one > 0) costs.emplace_back(-one, i);
  }
  std::sort(costs.begin(), costs.end());
  // A preference or only voters can keep some stores uneven for good, and those must not hide the
  // others.
  if (costs.size() > kUnevenStoresMax && !model_.has_preferences() && !has_only_voters_)
    costs.resize(kUnevenStoresMax);
  std::vector<uint32_t> stores;
  for (const auto& [negative, store] : costs) stores.push_back(store);
  return stores;
}

Candidate Planner::FindTransfer(uint32_t uneven) const {
  Candidate best;
  best.gain = kGainMin;
  for (size_t i = 0; i < model_.ranges().size(); ++i) {
    const Range& range = model_.ranges()[i];
    // With the meta range's leadership goes what is known here of earlier moves.
    if (range.view->id.value() == kMetaRangeId) continue;
    if (range.leader == kNoStore || !model_.stores()[range.leader].active) continue;
    const bool leads = range.leader == uneven;
    if (!leads && !std::binary_search(range.voters.begin(), range.voters.end(), uneven)) continue;
    if (!MayMoveFreely(model_, range)) continue;
    for (const uint32_t to : range.voters) {
      if (to == range.leader || (!leads && to != uneven) || !model_.stores()[to].steady) continue;
      if (!model_.AllowsHandover(range, to) || !MayBalanceLeader(model_, range, to)) continue;
      if (model_.stores()[to].id == range.view->leadership_left) continue;
      const double gain = model_.LeadGain(range, range.leader, to);
      if (gain > best.gain) best = {i, range.leader, to, gain};
    }
  }
  return best;
}

void Planner::RelieveStores() {
  for (uint32_t from = 0; from < model_.stores().size(); ++from) {
    while (model_.HasTransferSlot() && plan_.moves.size() < kMovesListedMax) {
      const std::optional<ReliefMove> move = FindRelief(model_, from);
      if (!move.has_value()) break;
      Emit(MoveKind::kTransferLease, MoveCause::kBalance, move->range, from, move->to);
    }
  }
}

void Planner::BalanceLeaders() {
  while (model_.HasTransferSlot() && plan_.moves.size() < kMovesListedMax) {
    Candidate best;
    for (const uint32_t uneven : UnevenStores(&PlacementModel::LeadCost)) {
      best = FindTransfer(uneven);
      if (best.to != kNoStore) break;
    }
    if (best.to == kNoStore) return;
    Emit(MoveKind::kTransferLease, MoveCause::kBalance, best.range, best.from, best.to);
  }
}

std::vector<Candidate> Planner::FindReplacements(uint32_t uneven) const {
  std::vector<Candidate> found;
  auto consider = [&](size_t index, uint32_t from, uint32_t to) {
    const Range& range = model_.ranges()[index];
    if (from == range.leader && range.voters.size() > 1 && !IsOnlyPreferredLeader(model_, range)) {
      return;
    }
    if (model_.LosesPreferredVoter(range, from, to)) return;
    if (model_.TakesOnlyVoterAway(range, from, to)) return;
    if (!model_.stores()[from].active || !MayHold(range, MoveCause::kBalance, from, to)) return;
    if (!model_.stores()[to].steady || model_.stores()[to].id == range.view->replica_left) return;
    const double gain = model_.HoldGain(range, from, to);
    if (gain <= kGainMin || !MayBalanceReplica(model_, range, from, to)) return;
    if (model_.Spread(range, kNoStore, kNoStore) < model_.Spread(range, from, to)) return;
    if (lanes_.CountStrays(range, from, to) > lanes_.CountStrays(range)) return;
    found.push_back({index, from, to, gain});
  };
  for (size_t i = 0; i < model_.ranges().size(); ++i) {
    const Range& range = model_.ranges()[i];
    if (!MayMoveFreely(model_, range) || moving_whole_.contains(i)) continue;
    if (only_relieves_ && (IsLarge(*range.view) || range.demand <= 0)) continue;
    if (AwaitsCut(model_, range) || AddRangeMoves(i, uneven, &found)) continue;
    if (std::binary_search(range.voters.begin(), range.voters.end(), uneven)) {
      for (uint32_t to = 0; to < model_.stores().size(); ++to) consider(i, uneven, to);
    } else {
      for (const uint32_t from : range.voters) consider(i, from, uneven);
    }
  }
  const auto is_last_resort = [this](const Candidate& one) {
    return model_.ranges()[one.range].view->is_never_split;
  };
  if (!std::all_of(found.begin(), found.end(), is_last_resort)) {
    found.erase(std::remove_if(found.begin(), found.end(), is_last_resort), found.end());
  }
  return found;
}

bool Planner::AddRangeMoves(size_t index, uint32_t uneven, std::vector<Candidate>* found) const {
  const Range& range = model_.ranges()[index];
  std::vector<RangeMove> moves = copyset_moves_.List(range, uneven);
  for (uint32_t lane = 0; lane < lanes_.count(); ++lane) {
    if (auto move = lanes_.PlanChange(range, lane)) moves.push_back(*std::move(move));
  }
  for (const auto& [steps, gain] : moves) {
    if (gain <= kGainMin) continue;
    bool helps = false;
    size_t wanted = 0;
    for (const auto& [from, to] : steps) {
      helps |= from == uneven || to == uneven;
      wanted += MayBalanceReplica(model_, range, from, to) ? 1 : 0;
    }
    if (!helps || 2 * wanted < steps.size()) continue;
    found->push_back({index, steps[0].from, steps[0].to, gain, {steps.begin() + 1, steps.end()}});
  }
  return copyset_moves_.Covers(range);
}

std::optional<RangeMove> Planner::FindRest(const Range& range) const {
  if (range.paired || lanes_.CountStrays(range) == 0) return copyset_moves_.FindRest(range);
  std::optional<RangeMove> move = lanes_.ChooseFor(range);
  if (!move.has_value() || lanes_.IsChanging(range)) return move;
  return move->gain >= -kGainMin && MayMoveFreely(model_, range) ? move : std::nullopt;
}

// A range that has begun to move whole goes on without a pause.
void Planner::GoOnWithRangeMoves() {
  for (size_t i = 0; i < model_.ranges().size(); ++i) {
    const Range& range = model_.ranges()[i];
    std::optional<RangeMove> move = FindRest(range);
    if (!move.has_value()) continue;
    const auto [from, to] = move->steps[0];
    const bool hands_over = from == range.leader && !IsOnlyPreferredLeader(model_, range);
    const uint32_t leader = hands_over ? PickLeader(range) : kNoStore;
    const MoveKind kind = leader == kNoStore ? MoveKind::kReplace : MoveKind::kTransferLease;
    if (IsSettled(model_, range) && model_.HasSlot(kind, range, from, to)) {
      Emit(kind, MoveCause::kBalance, i, from, leader == kNoStore ? to : leader);
      plan_.moves.back().reason = "its replicas move together, so that each store has few peers";
      if (leader == kNoStore) move->steps.erase(move->steps.begin());
    }
    for (const RangeMove::Step& step : move->steps) model_.Expect(range, step.from, step.to);
    moving_whole_.insert(i);
  }
}

Candidate Planner::PickReplacement(const std::vector<Candidate>& candidates) {
  double best_gain = 0;
  for (const Candidate& one : candidates) best_gain = std::max(best_gain, one.gain);
  std::vector<Candidate> equals;
  for (const Candidate& one : candidates) {
    if (one.gain >= kEqualGain * best_gain) equals.push_back(one);
  }
  const size_t step = equals.size() / kEqualsMax + 1;
  auto key_of = [&](const Candidate& one) {
    return std::make_tuple(
        model_.CopysetCost(model_.ranges()[one.range], one.from, one.to), -one.gain,
        model_.Fill(model_.stores()[one.to]) - model_.Fill(model_.stores()[one.from]));
  };
  Candidate best = equals.front();
  auto best_key = key_of(best);
  for (size_t i = step; i < equals.size(); i += step) {
    auto key = key_of(equals[i]);
    if (key >= best_key) continue;
    best = equals[i];
    best_key = key;
  }
  return best;
}

void Planner::BalanceReplicas() {
  while (plan_.moves.size() < kMovesListedMax) {
    std::vector<Candidate> candidates;
    for (const uint32_t uneven : UnevenStores(&PlacementModel::HoldCost)) {
      candidates = FindReplacements(uneven);
      if (!candidates.empty()) break;
    }
    if (candidates.empty()) return;
    const Candidate best = PickReplacement(candidates);
    const Range& range = model_.ranges()[best.range];
    if (!model_.HasSlot(MoveKind::kReplace, range, best.from, best.to)) {
      if (!IsLarge(*range.view) || !model_.is_strained() || std::exchange(only_relieves_, true))
        return;
      continue;
    }
    Emit(MoveKind::kReplace, MoveCause::kBalance, best.range, best.from, best.to);
    for (const auto& [from, to] : best.rest) model_.Expect(range, from, to);
  }
}

void Planner::Report() {
  std::vector<bool> holds(model_.stores().size(), false);
  for (const PlacementRange& range : snapshot_.ranges) {
    size_t live = 0;
    for (const PlacementMember& member : range.members) {
      for (size_t i = 0; i < model_.stores().size(); ++i) {
        if (model_.stores()[i].id != member.store) continue;
        holds[i] = true;
        live += member.voter && model_.stores()[i].alive ? 1 : 0;
      }
    }
    const auto position = static_cast<size_t>(&range - snapshot_.ranges.data());
    if (live < model_.ranges()[position].factor) ++plan_.ranges_short;
  }
  for (size_t i = 0; i < model_.stores().size(); ++i) {
    const Store& store = model_.stores()[i];
    if (store.view != nullptr && store.leaving && !holds[i] && store.moves_in.all == 0) {
      plan_.retire.push_back(store.id);
    }
  }
  plan_.obstacles = ExplainObstacles(model_, obstacles_);
}

}  // namespace

PlacementPlan PlanPlacement(const PlacementSnapshot& snapshot, const PlacementRules& rules) {
  return Planner(snapshot, rules).Plan();
}

}  // namespace rasputin::range
