// Sums, slots and moves in thought; see model.h. Not thread-safe.

#include "range/placement/model.h"

#include <glog/logging.h>

#include <algorithm>

#include "range/placement/demands.h"
#include "range/types/descriptor.h"
#include "range/types/headroom.h"

namespace rasputin::range {
namespace {

// Tolerances: a store within them is as good as even. Bytes and loads fluctuate, counts do not.
constexpr double kReplicasShare = 0.05;
constexpr double kCountLeast = 0.5;  // Of few, one more or less than the others.
constexpr double kBytesShare = 0.10;
constexpr double kBytesLeast = 64.0 * (1 << 20);
constexpr double kDemandShare = 0.20;
// The busiest store then sets the pace of all.
constexpr double kStrainedDemandShare = 0.10;
// Ranges that were split for relief differ in load, so their number must not stand in its way.
constexpr double kStrainedReplicasWeight = 0.02;
constexpr double kLeadersShare = 0.10;
constexpr double kLedDemandShare = 0.15;
// Leaderships follow the load before their number.
constexpr double kLeadersWeight = 0.5;
// Below this the cluster has nothing to do that would be worth a move.
constexpr double kRequestsMin = 200;
constexpr double kCoresMin = 0.1;

// Returns each load's part of all, so that they add up to the number of stores, or else to 0.
std::vector<double> DemandsOf(const std::vector<LastingLoad>& loads, size_t stores) {
  LastingLoad all;
  for (const LastingLoad& load : loads) {
    all.requests_per_second += load.requests_per_second;
    all.cpu_cores += load.cpu_cores;
  }
  const bool by_requests = all.requests_per_second >= kRequestsMin;
  const bool by_cores = all.cpu_cores >= kCoresMin;
  const double size = static_cast<double>(stores) * (by_requests && by_cores ? 0.5 : 1.0);
  std::vector<double> demands;
  for (const LastingLoad& load : loads) {
    double& demand = demands.emplace_back(0);
    if (by_requests) demand += size * load.requests_per_second / all.requests_per_second;
    if (by_cores) demand += size * load.cpu_cores / all.cpu_cores;
  }
  return demands;
}

void Erase(StoreSet* set, uint32_t store) {
  const auto at = std::lower_bound(set->begin(), set->end(), store);
  if (at != set->end() && *at == store) set->erase(at);
}

void Insert(StoreSet* set, uint32_t store) {
  const auto at = std::lower_bound(set->begin(), set->end(), store);
  if (at == set->end() || *at != store) set->insert(at, store);
}

bool Holds(const StoreSet& set, uint32_t store) {
  return std::binary_search(set.begin(), set.end(), store);
}

double PreferenceRise(const PlacementModel::Range& range, uint32_t store, double replicas) {
  if (range.preference == nullptr) return 0;
  const auto held = range.preference->replicas.find(store);
  if (held == range.preference->replicas.end()) return 0;
  return range.preference->balance.Rise(held->second, replicas);
}

}  // namespace

PlacementModel::PlacementModel(const PlacementSnapshot& snapshot, const PlacementRules& rules)
    : rules_(rules) {
  AddStores(snapshot);
  AddRanges(snapshot);
  std::map<consensus::RangeId, size_t> by_id;
  for (size_t i = 0; i < ranges_.size(); ++i) by_id.emplace(ranges_[i].view->id, i);
  AddUnderWay(snapshot, by_id);
  AddPairs(snapshot, by_id);
  AddPreferences();
  Sum();
}

uint32_t PlacementModel::StoreOf(consensus::StoreId id) {
  const auto [at, added] = positions_.emplace(id, static_cast<uint32_t>(stores_.size()));
  if (added) {
    Store unlisted;
    unlisted.id = id;
    unlisted.dead = true;
    unlisted.node = at->second;
    stores_.push_back(unlisted);
  }
  return at->second;
}

void PlacementModel::AddStores(const PlacementSnapshot& snapshot) {
  std::map<std::string, uint32_t> nodes;
  for (const PlacementStore& view : snapshot.stores) {
    Store& store = stores_[StoreOf(view.id)];
    if (!view.node.empty()) store.node = nodes.emplace(view.node, store.node).first->second;
    store.view = &view;
    store.dead = view.silent >= rules_.store_dead_after;
    store.alive = !store.dead && view.silent < rules_.store_suspect_after;
    store.answers = store.alive && view.answers;
    store.leaving = view.state == type::v1::STORE_STATE_DECOMMISSIONING;
    store.draining = store.leaving || view.state == type::v1::STORE_STATE_DRAINING;
    store.active = store.answers && !store.draining;
    store.steady = store.active && !view.sick && !view.recovering &&
                   view.back_for >= rules_.store_suspect_after;
    store.tight = IsTight(view);
    is_strained_ |= store.alive && view.processor.has_value() && IsNearLimit(*view.processor);
    store.domains = domain_table_.Number(view.labels, view.address);
  }
}

void PlacementModel::AddRanges(const PlacementSnapshot& snapshot) {
  std::map<uint64_t, const PlacementCollection*> collections;
  for (const PlacementCollection& one : snapshot.collections) collections[one.id] = &one;
  std::vector<LastingLoad> present;
  std::vector<LastingLoad> held;
  for (const PlacementRange& view : snapshot.ranges) {
    present.push_back({view.requests_per_second, view.cpu_cores});
    held.push_back(is_strained_ ? view.lasting.value_or(present.back()) : present.back());
  }
  const std::vector<double> demands = DemandsOf(present, stores_.size());
  const std::vector<double> held_demands = DemandsOf(held, stores_.size());
  const uint32_t usual = rules_.replication_factor;
  const uint32_t system = SystemFactor(snapshot.collections, snapshot.stores, usual);
  ranges_.reserve(snapshot.ranges.size());
  for (const PlacementRange& view : snapshot.ranges) {
    Range range;
    range.view = &view;
    range.left = view.replica_left;
    const auto collection = collections.find(view.collection_id);
    if (collection != collections.end()) range.collection = collection->second;
    range.factor = range.collection != nullptr ? FactorOf(*range.collection, usual, system) : usual;
    if (view.id.value() == kMetaRangeId && range.collection == nullptr) range.factor = system;
    for (const PlacementMember& member : view.members) {
      Insert(member.voter ? &range.voters : &range.learners, StoreOf(member.store));
    }
    for (const consensus::StoreId id : view.lagging) {
      const auto store = positions_.find(id);
      if (store == positions_.end()) continue;
      const bool member =
          Holds(range.voters, store->second) || Holds(range.learners, store->second);
      if (member) Insert(&range.lagging, store->second);
    }
    if (view.leader.IsSet()) range.leader = StoreOf(view.leader);
    range.demand = demands[ranges_.size()];
    range.replica_demand = held_demands[ranges_.size()] / std::max<uint32_t>(range.factor, 1);
    if (view.moved_replica && range.demand > 0)
      since_copy_ = std::min(since_copy_, view.since_move);
    ranges_.push_back(std::move(range));
  }
}

void PlacementModel::AddUnderWay(const PlacementSnapshot& snapshot,
                                 const std::map<consensus::RangeId, size_t>& by_id) {
  for (const PlacementMove& move : snapshot.under_way) {
    const uint32_t from = move.from.IsSet() ? StoreOf(move.from) : kNoStore;
    const uint32_t to = move.to.IsSet() ? StoreOf(move.to) : kNoStore;
    const auto at = by_id.find(move.range);
    TakeSlot(move.kind, at != by_id.end() && IsLarge(*ranges_[at->second].view), from, to);
    if (at == by_id.end()) continue;
    Range& range = ranges_[at->second];
    range.busy = true;
    if (move.kind == MoveKind::kTransferLease) {
      range.leader = to;
      continue;
    }
    if (range.demand > 0) since_copy_ = consensus::Duration::zero();
    if (move.cause == MoveCause::kBalance) range.left = move.from;
    if (from != kNoStore) {
      Erase(&range.voters, from);
      Erase(&range.learners, from);
    }
    if (to != kNoStore) {
      stores_[to].bytes_in += range.view->size_bytes;
      Insert(&range.voters, to);
      Erase(&range.learners, to);
    }
  }
}

void PlacementModel::AddPairs(const PlacementSnapshot& snapshot,
                              const std::map<consensus::RangeId, size_t>& by_id) {
  const auto meta = by_id.find(consensus::RangeId(kMetaRangeId));
  for (Range& range : ranges_) {
    if (!range.view->follows_meta || meta == by_id.end()) continue;
    range.paired = true;
    range.align_with = meta->second;
    range.collection = nullptr;
    range.factor = ranges_[meta->second].factor;
  }
  uint32_t count = 0;
  for (const PlacementPair& pair : snapshot.pairs) {
    if (count == rules_.pairs_max) return;
    const auto left_at = by_id.find(pair.left);
    const auto right_at = by_id.find(pair.right);
    if (left_at == by_id.end() || right_at == by_id.end() || left_at == right_at) continue;
    Range& left = ranges_[left_at->second];
    Range& right = ranges_[right_at->second];
    if (left.paired || right.paired) continue;
    ++count;
    left.paired = right.paired = true;
    right.align_with = left_at->second;
    right.pair = &pair;
    right.collection = left.collection;
    right.replica_demand *= static_cast<double>(right.factor) / std::max<uint32_t>(left.factor, 1);
    right.factor = left.factor;
  }
}

void PlacementModel::AddPreferences() {
  std::map<uint64_t, Preference*> by_collection;
  for (Range& range : ranges_) {
    if (range.collection == nullptr || range.collection->leader_labels.empty()) continue;
    Preference*& preference = by_collection[range.collection->id];
    if (preference == nullptr) {
      StoreSet preferred;
      for (uint32_t i = 0; i < stores_.size(); ++i) {
        if (stores_[i].dead || stores_[i].leaving) continue;
        if (IsPreferredLeader(*stores_[i].view, *range.collection)) preferred.push_back(i);
      }
      preference = &preferences_[preferred];
      for (const uint32_t store : preferred) preference->replicas.emplace(store, 0);
    }
    range.preference = preference;
  }
}

void PlacementModel::Sum() {
  for (const Range& range : ranges_) {
    for (const uint32_t store : range.voters) Hold(range, store, 1);
    for (const uint32_t store : range.learners) Hold(range, store, 1);
    if (range.leader == kNoStore) continue;
    stores_[range.leader].leaders += 1;
    stores_[range.leader].led_demand += range.demand;
  }
  size_t count = 0;
  Store sum;
  for (const Store& store : stores_) {
    if (!store.steady) continue;
    ++count;
    sum.replicas += store.replicas;
    sum.bytes += store.bytes;
    sum.demand += store.demand;
    sum.leaders += store.leaders;
    sum.led_demand += store.led_demand;
  }
  const double count_weight = is_strained_ && sum.demand > 0 ? kStrainedReplicasWeight : 1;
  replicas_ = Balance(sum.replicas, count, kReplicasShare, kCountLeast, 0, count_weight);
  for (auto& [preferred, preference] : preferences_) {
    size_t steady = 0;
    double held = 0;
    for (const auto& [store, replicas] : preference.replicas) {
      if (!stores_[store].steady) continue;
      ++steady;
      held += replicas;
    }
    preference.balance = Balance(held, steady, kLeadersShare, kCountLeast, 0, count_weight);
  }
  bytes_ = Balance(sum.bytes, count, kBytesShare, kBytesLeast, kBytesLeast, 1);
  demand_ = Balance(sum.demand, count, is_strained_ ? kStrainedDemandShare : kDemandShare, 0, 0, 1);
  leaders_ = Balance(sum.leaders, count, kLeadersShare, kCountLeast, 0, kLeadersWeight);
  led_demand_ = Balance(sum.led_demand, count, kLedDemandShare, 0, 0, 1);
}

void PlacementModel::Hold(const Range& range, uint32_t store, double sign) {
  // If it counted, each move of the meta range would upset the balance that it was made for.
  if (range.view->follows_meta) return;
  stores_[store].replicas += sign;
  stores_[store].bytes += sign * static_cast<double>(range.view->size_bytes);
  stores_[store].demand += sign * range.replica_demand;
  if (Prefers(range, store)) range.preference->replicas[store] += sign;
}

bool PlacementModel::HasPreferredVoter(const Range& range, uint32_t from, uint32_t to) const {
  return Prefers(range, to) ||
         std::any_of(range.voters.begin(), range.voters.end(),
                     [&](uint32_t voter) { return voter != from && Prefers(range, voter); });
}

bool PlacementModel::LosesPreferredVoter(const Range& range, uint32_t from, uint32_t to) const {
  return Prefers(range, from) && !HasPreferredVoter(range, from, to);
}

// The way to a preferred store is closed too, because a return has its own pauses.
bool PlacementModel::AllowsHandover(const Range& range, uint32_t to) const {
  return Allows(range, to) && Prefers(range, to) == Prefers(range, range.leader);
}

bool PlacementModel::Allows(const Range& range, uint32_t store) const {
  if (range.collection == nullptr) return true;
  const PlacementStore* view = stores_[store].view;
  return view != nullptr && HasRequiredLabels(*view, *range.collection);
}

bool PlacementModel::Takes(const Range& range, uint32_t store, MoveCause cause) const {
  return stores_[store].active && Allows(range, store) && HasRoom(range, store, cause);
}

// A learner takes no further room once it has its snapshot. While that arrives, it has taken a
// part, and its store has checked the whole.
uint64_t PlacementModel::BytesToCopy(const Range& range, uint32_t store) const {
  const bool has_room = Holds(range.learners, store) &&
                        (!Holds(range.lagging, store) || range.view->learner_advances);
  return has_room ? 0 : range.view->size_bytes;
}

bool PlacementModel::HasRefused(const Range& range, uint32_t store) const {
  return std::ranges::count(range.view->refused_by, stores_[store].id) > 0;
}

bool PlacementModel::HasRoom(const Range& range, uint32_t store, MoveCause cause) const {
  if (HasRefused(range, store)) return false;
  const Store& state = stores_[store];
  const uint64_t coming = state.bytes_in + BytesToCopy(range, store);
  // The store itself asks for the room twice. A repair tries it anyway.
  if (cause > MoveCause::kFactor && IsLarge(*range.view) && state.view->capacity_bytes != 0 &&
      state.view->available_bytes < coming + BytesToCopy(range, store))
    return false;
  if (!IsTight(*state.view, coming)) return true;
  const uint64_t needed = kRepairLeavesFreeBytes + coming;
  return cause <= MoveCause::kFactor && state.view->available_bytes >= needed;
}

bool PlacementModel::HasSiblingVoter(const Range& range, uint32_t from, uint32_t to) const {
  return std::any_of(range.voters.begin(), range.voters.end(), [&](uint32_t voter) {
    return voter != from && voter != to && stores_[voter].node == stores_[to].node;
  });
}

bool PlacementModel::MayBalance(const Range& range, uint32_t from, uint32_t to) const {
  return stores_[from].active && stores_[to].steady && stores_[to].id != range.left &&
         !Holds(range.voters, to) && Takes(range, to, MoveCause::kBalance) &&
         !HasSiblingVoter(range, from, to) && !LosesPreferredVoter(range, from, to) &&
         !TakesOnlyVoterAway(range, from, to);
}

Collisions PlacementModel::Spread(const Range& range, uint32_t from, uint32_t to) const {
  std::vector<Domains> domains;
  domains.reserve(range.voters.size() + 1);
  for (const uint32_t store : range.voters) {
    if (store != from && store != to) domains.push_back(stores_[store].domains);
  }
  if (to != kNoStore) domains.push_back(stores_[to].domains);
  return CountCollisions(domains);
}

uint32_t PlacementModel::CopysetCost(const Range& range, uint32_t from, uint32_t to) {
  if (sets_in_use_.empty()) {
    for (const Range& one : ranges_) ++sets_in_use_[one.voters];
  }
  auto family = copysets_.find(range.factor);
  if (family == copysets_.end()) {
    StoreSet able;
    std::vector<Domains> domains;
    for (uint32_t i = 0; i < stores_.size(); ++i) {
      if (stores_[i].view == nullptr || stores_[i].dead || stores_[i].leaving) continue;
      able.push_back(i);
      domains.push_back(stores_[i].domains);
    }
    family = copysets_.emplace(range.factor, Copysets(able, domains, range.factor)).first;
  }
  StoreSet set = range.voters;
  Erase(&set, from);
  Insert(&set, to);
  StoreSet key = set;
  key.push_back(to);
  const auto [cost, added] = copyset_costs_.emplace(std::move(key), 0);
  if (added) {
    const bool in_use = sets_in_use_.count(set) != 0;
    cost->second = 2 * family->second.Distance(set, to) + (in_use ? 0 : 1);
  }
  return cost->second;
}

uint32_t PlacementModel::CountAllowed(const Range& range) const {
  StoreSet nodes;
  for (uint32_t i = 0; i < stores_.size(); ++i) {
    const bool stays = stores_[i].alive && !stores_[i].leaving && Holds(range.voters, i);
    const bool allowed = stays ? Allows(range, i) : Takes(range, i, MoveCause::kFactor);
    if (allowed) Insert(&nodes, stores_[i].node);
  }
  return static_cast<uint32_t>(nodes.size());
}

double PlacementModel::Fill(const Store& store) const {
  return replicas_.Level(store.replicas) + bytes_.Level(store.bytes) + demand_.Level(store.demand);
}

double PlacementModel::HoldCost(uint32_t store) const {
  const Store& s = stores_[store];
  double cost = replicas_.Cost(s.replicas) + bytes_.Cost(s.bytes) + demand_.Cost(s.demand);
  for (const auto& [preferred, preference] : preferences_) {
    if (Holds(preferred, store)) cost += preference.balance.Cost(preference.replicas.at(store));
  }
  return cost;
}

double PlacementModel::LeadCost(uint32_t store) const {
  return leaders_.Cost(stores_[store].leaders) + led_demand_.Cost(stores_[store].led_demand);
}

double PlacementModel::HoldGain(const Range& range, uint32_t from, uint32_t to) const {
  const Store& a = stores_[from];
  const Store& b = stores_[to];
  return CountGain(range, from, to) +
         bytes_.Gain(a.bytes, b.bytes, static_cast<double>(range.view->size_bytes)) +
         demand_.Gain(a.demand, b.demand, range.replica_demand);
}

double PlacementModel::CountGain(const Range& range, uint32_t from, uint32_t to) const {
  return replicas_.Gain(stores_[from].replicas, stores_[to].replicas, 1) -
         PreferenceRise(range, from, -1) - PreferenceRise(range, to, 1);
}

double PlacementModel::LeadGain(const Range& range, uint32_t from, uint32_t to) const {
  const Store& a = stores_[from];
  const Store& b = stores_[to];
  return leaders_.Gain(a.leaders, b.leaders, 1) +
         led_demand_.Gain(a.led_demand, b.led_demand, range.demand);
}

double PlacementModel::HoldRise(const Range& range, uint32_t store, double replicas) const {
  const Store& s = stores_[store];
  return replicas_.Rise(s.replicas, replicas) + PreferenceRise(range, store, replicas) +
         bytes_.Rise(s.bytes, replicas * static_cast<double>(range.view->size_bytes)) +
         demand_.Rise(s.demand, replicas * range.replica_demand);
}

bool PlacementModel::HasSlot(MoveKind kind, const Range& range, uint32_t from, uint32_t to) const {
  if (kind == MoveKind::kTransferLease) return HasTransferSlot();
  // A removal copies nothing.
  const bool is_large = to != kNoStore && IsLarge(*range.view);
  if (!moves_.Admits(is_large, rules_.moves_max)) return false;
  if (from != kNoStore && !stores_[from].dead &&
      !stores_[from].moves_out.Admits(is_large, rules_.moves_out_max)) {
    return false;
  }
  return to == kNoStore || stores_[to].moves_in.Admits(is_large, rules_.moves_in_max);
}

void PlacementModel::TakeSlot(MoveKind kind, bool is_large, uint32_t from, uint32_t to) {
  if (kind == MoveKind::kTransferLease) {
    ++transfers_;
    return;
  }
  is_large &= to != kNoStore;
  moves_.Add(is_large);
  if (from != kNoStore) stores_[from].moves_out.Add(is_large);
  if (to != kNoStore) stores_[to].moves_in.Add(is_large);
}

void PlacementModel::Apply(MoveKind kind, size_t range_index, uint32_t from, uint32_t to) {
  Range& range = ranges_[range_index];
  CHECK(!range.busy) << "two moves of one range";
  range.busy = true;
  if (kind == MoveKind::kTransferLease) {
    stores_[from].leaders -= 1;
    stores_[from].led_demand -= range.demand;
    stores_[to].leaders += 1;
    stores_[to].led_demand += range.demand;
    range.leader = to;
    return;
  }
  if (from != kNoStore) {
    Hold(range, from, -1);
    Erase(&range.voters, from);
    Erase(&range.learners, from);
  }
  if (to == kNoStore) return;
  stores_[to].bytes_in += BytesToCopy(range, to);
  if (!Holds(range.learners, to)) Hold(range, to, 1);
  Erase(&range.learners, to);
  Insert(&range.voters, to);
  if (sets_in_use_.empty()) return;
  ++sets_in_use_[range.voters];
  copyset_costs_.clear();
}

void PlacementModel::Expect(const Range& range, uint32_t from, uint32_t to) {
  Hold(range, from, -1);
  Hold(range, to, 1);
}

}  // namespace rasputin::range
