// What the placement controller knows about the cluster: the directory, the reports of the stores,
// and when each store was last heard.
//
// The view turns this into the planner's snapshot. It neither asks (placement_controller.h) nor
// decides (range/placement). It is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_PLACEMENT_VIEW_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_PLACEMENT_VIEW_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "range/placement/snapshot.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "rasputin/type/v1/load.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class PlacementView {
 public:
  // Applies an answer to MetaQuery.changes_after. If that starts a full read, all known ranges are
  // forgotten first.
  void OnChanges(const ClockReading& now, const storage::v1::MetaQueryResult& changes);
  // Applies a further page of a full read.
  void OnRanges(const ClockReading& now, const storage::v1::MetaQueryResult& page);
  void OnStores(const ClockReading& now, const std::vector<type::v1::StoreDescriptor>& stores);
  void OnCollections(const std::vector<type::v1::Collection>& collections);

  // Applies a store's load report.
  void OnLoad(const ClockReading& now, const type::v1::StoreLoad& load);
  // Reports that the store did not answer in time.
  void OnNoAnswer(const ClockReading& now, uint64_t store);
  // These report the end of a move. After a failure the range is not moved before `until`.
  void OnMoved(const ClockReading& now, const range::PlacementMove& move);
  void OnFailed(RangeId range, Instant until) { backoff_until_[range.value()] = until; }

  range::PlacementSnapshot Snapshot(const ClockReading& now) const;
  // Returns true if any input of the planner, other than time, has changed since the last call.
  bool TakeChanged() { return std::exchange(changed_, false); }

  const std::map<uint64_t, type::v1::StoreDescriptor>& stores() const { return stores_; }
  // These two go by the directory. During a change of voters they describe the new configuration.
  size_t CountVoters(RangeId range) const;
  bool IsVoter(RangeId range, StoreId store) const;
  bool IsVacant(RangeId range) const;
  // Returns the last range if a vacant one is to be split off it, and null otherwise.
  const range::RangeDescriptor* FindExposedEnd(uint32_t default_factor) const;
  size_t range_count() const { return ranges_.size(); }
  // Answered returns true if the store has ever sent a report. SilentFor returns the time since
  // this store or any reporting store last heard it.
  bool Answered(uint64_t store) const { return loads_.count(store) != 0; }
  Duration SilentFor(const ClockReading& now, uint64_t store) const;
  // Returns true if the last request to the store has failed.
  bool IsUnresponsive(uint64_t store) const { return unresponsive_.count(store) != 0; }
  // Returns true if the copy to a learner of the range has lately advanced.
  bool CopyAdvances(const ClockReading& now, RangeId range) const;
  // Returns true if the store says that it lacks the room for a copy of the range.
  bool HasRefused(StoreId store, RangeId range) const;
  // Returns true if a store is near its limit while another has room.
  bool CanRelieveAStore() const;
  // Returns the store that last claimed to lead the range. The result is not set if none does.
  StoreId Leader(RangeId range) const;
  // Returns all stores with their reports. The counts of ranges come from the directory.
  std::vector<admin::v1::StoreStatus> Statuses(const ClockReading& now,
                                               Duration suspect_after) const;

 private:
  // Records that balancing took a lease or replica away from a store.
  struct Departure {
    StoreId store;
    Instant at;
  };
  // Records that a preference took a leadership to a store, and how long the next such move waits.
  struct Return {
    StoreId store;
    Instant at;
    Duration pause{};
  };
  // The load that a range had at its previous leader, or half of that before its split.
  struct PreviousLoad {
    double requests_per_second = 0;
    double cpu_cores = 0;
    Instant until;
  };

  struct MeanLoad {
    range::LastingLoad load;
    Instant at;
    bool is_guess = false;  // It is half the load of a large range that was split.
  };
  // The learners of one generation of a range.
  struct Learners {
    Instant since;
    std::optional<Instant> advanced_at{};
    std::map<uint64_t, uint64_t> copied_bytes{};  // By store.
    int restarts = 0;
  };
  // The parts of a large range that was split, which are not measured yet.
  struct Cut {
    range::RangeDescriptor whole;
    Instant until;
  };

  void PutRange(const ClockReading& now, const range::RangeDescriptor& range);
  void NoteSplit(const ClockReading& now, const range::RangeDescriptor& whole,
                 const range::RangeDescriptor& left);
  // Moves the lasting load of a range towards what its leader has just reported.
  void FollowLoad(const ClockReading& now, uint64_t range);
  void FollowCopy(const ClockReading& now, const type::v1::CopyProgress& copy);
  // Takes from a report what it says about the store's limit and about copies.
  void FollowStore(const ClockReading& now, const type::v1::StoreLoad& load);
  void PutLeader(const ClockReading& now, uint64_t range, StoreId leader);
  // Treats a keyspace whose leader has changed without this controller as if balancing had moved
  // it. So `etcdctl move-leader` lasts, and clients of etcd see few changes of the leader.
  void NoteKeyspaceLeader(const ClockReading& now, uint64_t range, StoreId leader);
  void NoteReturn(const ClockReading& now, const range::PlacementMove& move);
  // Learns the moves of an earlier controller from the decisions in its store's report.
  void LearnMoves(const ClockReading& now, const type::v1::StoreLoad& load);
  // Returns the store that the range has recently left and should not return to, if there is one.
  StoreId RecentlyLeftStore(const ClockReading& now, const std::map<uint64_t, Departure>& left,
                            uint64_t range) const;
  range::PlacementStore StoreOf(const ClockReading& now,
                                const type::v1::StoreDescriptor& descriptor) const;
  range::PlacementRange RangeOf(const ClockReading& now,
                                const range::RangeDescriptor& descriptor) const;
  // Returns the neighbours whose colocation is requested, the oldest request first.
  std::vector<range::PlacementPair> ColocationPairs(const ClockReading& now) const;

  std::map<uint64_t, range::RangeDescriptor> ranges_;
  std::map<uint64_t, type::v1::Collection> collections_;
  std::map<uint64_t, type::v1::StoreDescriptor> stores_;
  // When each store last answered, or was named as a supporter by another. The initial value is the
  // time at which the store became known.
  std::map<uint64_t, Instant> heard_at_;
  // Like heard_at_, but counts only the store's own answers.
  std::map<uint64_t, Instant> answered_at_;
  std::set<uint64_t> unresponsive_;
  // When each store that was away answered again. The value is max() while it is still away.
  std::map<uint64_t, Instant> back_at_;
  std::map<uint64_t, type::v1::StoreLoad> loads_;
  std::map<uint64_t, Instant> near_limit_since_;
  std::vector<Cut> cuts_;
  std::map<std::string, PreviousLoad> split_loads_;  // By the start key of each half.
  std::map<std::string, MeanLoad> lasting_loads_;    // By start key, which halves inherit.
  // The key of this map and of all that follow is the range id.
  std::map<uint64_t, StoreId> leaders_;
  // Unlike leaders_, this keeps the last leader of a keyspace while none is known.
  std::map<uint64_t, StoreId> keyspace_leaders_;
  std::map<uint64_t, uint64_t> bytes_;
  std::map<uint64_t, type::v1::RangeLoad> range_loads_;
  std::map<uint64_t, PreviousLoad> previous_loads_;
  std::map<uint64_t, std::vector<StoreId>> lagging_;
  std::map<uint64_t, Learners> learners_;
  std::map<uint64_t, Instant> moved_at_;
  std::map<uint64_t, Departure> lease_departures_;
  std::map<uint64_t, Departure> replica_departures_;
  std::map<uint64_t, Return> returns_;
  std::map<uint64_t, Instant> backoff_until_;
  bool changed_ = true;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_PLACEMENT_VIEW_H_
