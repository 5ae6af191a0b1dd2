// The cluster as the planner changes it in thought: what each store holds and leads, and what it
// would after the moves planned so far.
//
// Built from a snapshot with the moves under way already carried out, so that what is begun is
// neither begun again nor forgotten in the balance. Stores are positions in stores(). Decides
// nothing (planner.h). Not thread-safe.

#ifndef RASPUTIN_RANGE_PLACEMENT_MODEL_H_
#define RASPUTIN_RANGE_PLACEMENT_MODEL_H_

#include <cstdint>
#include <map>
#include <vector>

#include "range/placement/balance.h"
#include "range/placement/copysets.h"
#include "range/placement/snapshot.h"
#include "range/placement/spread.h"
#include "range/types/store_summary.h"

namespace rasputin::range {

inline constexpr uint32_t kNoStore = UINT32_MAX;
inline constexpr size_t kNoRange = SIZE_MAX;
// A repair leaves this much free on a tight disk, for the store's writes and compactions.
inline constexpr uint64_t kRepairLeavesFreeBytes = uint64_t{4} << 30;

inline bool IsLarge(const PlacementRange& range) { return range.size_bytes > kSmallRangeBytes; }

class PlacementModel {
 public:
  // Counts the changes of members that share a limit.
  struct Moves {
    uint32_t all = 0;
    uint32_t large = 0;

    bool Admits(bool is_large, uint32_t limit) const {
      return all < limit || (!is_large && large > 0 && all == large);
    }
    void Add(bool is_large) {
      ++all;
      large += is_large ? 1 : 0;
    }
  };

  struct Store {
    consensus::StoreId id;
    const PlacementStore* view = nullptr;  // Null: not on the list of stores.
    bool alive = false;                    // Heard lately.
    bool answers = false;                  // Alive, and answered when it was asked last.
    bool dead = false;                     // Given up.
    bool tight = false;                    // Less than a twentieth of its disk is free.
    bool active = false;                   // Answers, and nothing else is wanted of it.
    bool steady = false;                   // Active, and not just back: it takes part in balance.
    bool leaving = false;                  // Decommissioned.
    bool draining = false;                 // Decommissioned or drained.
    Moves moves_in;
    Moves moves_out;
    uint64_t bytes_in = 0;  // Of the copies that are under way or planned.
    double replicas = 0;
    double bytes = 0;
    // Its part of what the ranges have to do: of those it holds divided by their voters, and of
    // those it leads. The sum over all is the number of stores.
    double demand = 0;
    double leaders = 0;
    double led_demand = 0;
    Domains domains{};
    uint32_t node = 0;  // It is equal for siblings.
  };

  // The ranges that prefer the same stores for their leaders. Their replicas on those stores
  // are balanced by themselves, because they decide where the leaders can be.
  struct Preference {
    std::map<uint32_t, double> replicas;  // It has each preferred store that stays in the cluster.
    Balance balance;
  };

  struct Range {
    const PlacementRange* view = nullptr;
    const PlacementCollection* collection = nullptr;  // Null: defaults.
    Preference* preference = nullptr;                 // It is null if the collection has none.
    StoreSet voters;
    StoreSet learners;
    StoreSet lagging;  // Of both: those that wait for a snapshot.
    uint32_t leader = kNoStore;
    // Balance is taking a replica away from there, or has done so lately.
    consensus::StoreId left;
    uint32_t factor = 0;
    double demand = 0;
    // What each of its replicas adds to the demand of its store. While the cluster is strained,
    // this follows the lasting load, because stalls and copies make the present one swing.
    double replica_demand = 0;
    bool busy = false;    // A move of it is under way or planned.
    bool paired = false;  // One of a pair: balance leaves it alone.
    // The right one of a pair: the position of the left one, whose collection and factor count for
    // it as well.
    size_t align_with = kNoRange;
    const PlacementPair* pair = nullptr;  // It is null for the range that follows the meta range.
  };

  // Both must outlive the model.
  PlacementModel(const PlacementSnapshot& snapshot, const PlacementRules& rules);
  PlacementModel(const PlacementModel&) = delete;
  PlacementModel& operator=(const PlacementModel&) = delete;

  const std::vector<Store>& stores() const { return stores_; }
  const std::vector<Range>& ranges() const { return ranges_; }
  const PlacementRules& rules() const { return rules_; }
  // Whether any store is near the limit of its processors.
  bool is_strained() const { return is_strained_; }
  // The time since the last copy of a busy range ended. It is 0 if the snapshot has one under way.
  consensus::Duration since_copy() const { return since_copy_; }
  const Balance& bytes() const { return bytes_; }
  const Balance& demand() const { return demand_; }
  const Balance& led_demand() const { return led_demand_; }

  // Whether the store has the labels that the range's collection requires.
  bool Allows(const Range& range, uint32_t store) const;
  bool has_preferences() const { return !preferences_.empty(); }
  // Whether the range prefers the store for its leader, even if that is down or drained for now.
  bool Prefers(const Range& range, uint32_t store) const {
    return range.preference != nullptr && range.preference->replicas.contains(store);
  }
  // Whether it has such a voter with `from` (if any) replaced by `to` (if any).
  bool HasPreferredVoter(const Range& range, uint32_t from, uint32_t to) const;
  // Whether that change would take its last one.
  bool LosesPreferredVoter(const Range& range, uint32_t from, uint32_t to) const;
  // Whether the labels let balance hand the leadership to this voter.
  bool AllowsHandover(const Range& range, uint32_t to) const;
  // Whether the store may get a replica of the range for this cause.
  bool Takes(const Range& range, uint32_t store, MoveCause cause) const;
  // Whether its disk has room for that. It must not become tight. But a twentieth of a large
  // disk is much, so what must be placed somewhere only has to leave kRepairLeavesFreeBytes.
  bool HasRoom(const Range& range, uint32_t store, MoveCause cause) const;
  bool HasRefused(const Range& range, uint32_t store) const;
  // Whether a sibling of `to` holds a voter of the range, other than the one at `from`.
  bool HasSiblingVoter(const Range& range, uint32_t from, uint32_t to) const;
  // Whether the move would take the range's only voter to another node, which balance never does.
  bool TakesOnlyVoterAway(const Range& range, uint32_t from, uint32_t to) const {
    return range.voters.size() == 1 && stores_[from].node != stores_[to].node;
  }
  // Whether both stores are in a state to move a replica of the range without need.
  bool MayBalance(const Range& range, uint32_t from, uint32_t to) const;
  // Spread of the range's voters with `from` (if any) replaced by `to` (if any).
  Collisions Spread(const Range& range, uint32_t from, uint32_t to) const;
  // How unwelcome the set of stores is; the less the better. See copysets.h.
  uint32_t CopysetCost(const Range& range, uint32_t from, uint32_t to);
  // Nodes that could hold a replica of the range.
  uint32_t CountAllowed(const Range& range) const;
  // How full a store is in all respects together, for the choice among equals.
  double Fill(const Store& store) const;

  // What a store's unevenness costs as a holder, or as a leader.
  double HoldCost(uint32_t store) const;
  double LeadCost(uint32_t store) const;
  // What a move lowers the cost by.
  double HoldGain(const Range& range, uint32_t from, uint32_t to) const;
  double LeadGain(const Range& range, uint32_t from, uint32_t to) const;
  // What one more replica of the range raises the store's cost by, or with -1 one less.
  double HoldRise(const Range& range, uint32_t store, double replicas = 1) const;
  // The part of HoldGain that comes from numbers of replicas.
  double CountGain(const Range& range, uint32_t from, uint32_t to) const;

  // Whether the limits allow one more move.
  bool HasSlot(MoveKind kind, const Range& range, uint32_t from, uint32_t to) const;
  bool HasTransferSlot() const { return transfers_ < rules_.transfers_max; }
  void TakeSlot(MoveKind kind, bool is_large, uint32_t from, uint32_t to);
  // Carries the move out in thought; the range is busy from here on.
  void Apply(MoveKind kind, size_t range, uint32_t from, uint32_t to);
  // Counts a replica at `to` instead of `from`, because a later plan will move it there.
  void Expect(const Range& range, uint32_t from, uint32_t to);

 private:
  uint32_t StoreOf(consensus::StoreId id);
  void AddStores(const PlacementSnapshot& snapshot);
  void AddRanges(const PlacementSnapshot& snapshot);
  // `by_id`: positions in ranges().
  void AddUnderWay(const PlacementSnapshot& snapshot,
                   const std::map<consensus::RangeId, size_t>& by_id);
  void AddPairs(const PlacementSnapshot& snapshot,
                const std::map<consensus::RangeId, size_t>& by_id);
  void AddPreferences();
  void Sum();
  uint64_t BytesToCopy(const Range& range, uint32_t store) const;
  void Hold(const Range& range, uint32_t store, double sign);

  const PlacementRules& rules_;
  std::vector<Store> stores_;
  std::vector<Range> ranges_;
  std::map<consensus::StoreId, uint32_t> positions_;
  DomainTable domain_table_;
  std::map<uint32_t, Copysets> copysets_;       // By replication factor.
  std::map<StoreSet, uint32_t> sets_in_use_;    // Number of ranges; filled when first needed.
  std::map<StoreSet, uint32_t> copyset_costs_;  // Of set + target; until a set comes into use.
  std::map<StoreSet, Preference> preferences_;  // By the preferred stores.
  Balance replicas_;
  Balance bytes_;
  Balance demand_;
  Balance leaders_;
  Balance led_demand_;
  bool is_strained_ = false;
  consensus::Duration since_copy_ = consensus::Duration::max();
  Moves moves_;
  uint32_t transfers_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_PLACEMENT_MODEL_H_
