// Moves replicas and leases to where they belong, while this store leads the meta range.
//
// Each round reads the changes of the directory, asks the stores for their load, plans
// (range/placement), and starts the moves that the limits allow. A move is the same call that an
// operator would make. Moves start only from fresh answers, so a store that does not answer
// receives nothing.
//
// The controller has no durable state: its successor reads the same directory and continues. During
// a change of leader two may run at once, which costs refused steps but never safety. The class is
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_PLACEMENT_CONTROLLER_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_PLACEMENT_CONTROLLER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "range/placement/planner.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/autopilot/decision_log.h"
#include "server/front/autopilot/meta_leader_part.h"
#include "server/front/autopilot/placement_view.h"
#include "server/front/directory/settings_follower.h"
#include "server/front/range_changes/range_splitter.h"
#include "server/front/services/admin/cluster_lease_calls.h"
#include "server/front/services/admin/cluster_replica_calls.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class PlacementController : public MetaLeaderPart {
 public:
  // `port` may be null.
  PlacementController(PartList* parts, const FrontOptions* options, StoreId self,
                      FrontCounters* counters, Dispatcher* dispatcher, MetaClient* meta,
                      DecisionsPort* port, DecisionLog* log, ClusterLeaseCalls* lease_calls,
                      ClusterReplicaCalls* replica_calls, RangeSplitter* splitter,
                      SettingsFollower* settings);

  // Returns the plan, or nullopt if this store does not lead the meta range.
  std::optional<admin::v1::GetPlanResponse> Describe(const ClockReading& now) const;

 private:
  struct RunningMove {
    range::PlacementMove move;
    type::v1::Decision decision;
  };
  struct Retirement {
    bool asked = false;  // The command was sent to the meta range and is not yet answered.
    Instant retry_at = Instant::min();
    std::string refused;  // The reason for the last refusal, if there was one.
  };

  Task<> Lead() override;
  void ForgetLastLeadership();
  // Lets the next round begin after `wait` at the latest, or else right after the present one.
  void ScheduleRound(Duration wait);
  Task<> RunRound();
  // These two bring the view up to date, and return false if a read fails.
  Task<bool> ReadRanges();
  Task<bool> ReadDirectory();
  // Asks the stores for their loads, unless that was done within `pause`. Ends when every
  // responsive store has answered or timed out.
  Task<> GatherLoads(Duration pause);
  Task<> AskLoad(uint64_t store);
  // Plans and starts moves. With `needs_fresh_loads`, it returns false instead if the stores'
  // answers are too old to start one.
  bool Plan(bool needs_fresh_loads);

  // Returns true if a move is running or planned, or a store is missing or could be relieved.
  bool IsBusy() const;
  // Returns true once every store has answered, or the first wait for them is over.
  bool Ready(const ClockReading& now) const;
  // Splits a vacant range off the last one if that is due. The last range is blocked in the
  // snapshot meanwhile, so that the vacant one does not begin with fewer replicas.
  void KeepEndVacant(range::PlacementSnapshot* snapshot);
  Task<> SplitOffVacant(uint64_t collection_id);
  void GiveUpOnSilentStores();
  // Returns the move's target or the range's leader if that store is silent, and 0 otherwise.
  uint64_t SilentStoreOf(const range::PlacementMove& move) const;
  void StartMove(const range::PlacementMove& move);
  // Returns the call that makes the move.
  Task<CallResult> CallFor(const range::PlacementMove& move) const;
  // Returns how many voters the move should leave, going by the directory.
  size_t VotersAfter(const range::PlacementMove& move) const;
  Task<> AwaitMove(uint64_t id, Task<CallResult> call);
  // `failure` is nullopt if the move is done.
  void EndMove(uint64_t id, const std::optional<std::string>& failure);
  void StartRetirements();
  Task<> Retire(uint64_t store);
  // Records a decision in the log, and passes it to the port if it is new.
  void Announce(const type::v1::Decision& decision);
  // Announces a finished decision, and keeps it for Describe.
  void AnnounceFinished(type::v1::Decision decision);
  // Shortens an idle interval, so that a store is asked several times before it counts as silent.
  Duration IdleInterval(Duration usual) const;
  type::v1::Decision DecisionOf(const ClockReading& now, const range::PlacementMove& move) const;

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  DecisionsPort* const port_;
  DecisionLog* const log_;
  ClusterLeaseCalls* const lease_calls_;
  ClusterReplicaCalls* const replica_calls_;
  RangeSplitter* const splitter_;
  SettingsFollower* const settings_;

  Instant began_;
  Instant next_round_ = Instant::max();
  Condition round_scheduled_{scheduler_};
  // The position in the change feed. It is 0 until a full read has ended.
  uint64_t feed_position_ = 0;
  bool ranges_changed_ = false;       // This round has read new descriptors.
  bool collections_changed_ = false;  // The feed has named some since they were last read.
  PlacementView view_;
  Instant loads_asked_ = Instant::min();
  std::set<uint64_t> load_awaited_;  // The stores that were asked and have not yet answered.
  bool awaiting_ = false;            // The round waits for load reports.
  Condition load_answered_{scheduler_};
  Instant planned_at_ = Instant::min();
  Instant backoff_ends_;  // When the last backoff after a failed move ends.
  bool paused_ = false;
  bool splits_end_ = false;
  Instant splits_end_again_ = Instant::min();  // A failed split is not repeated before this.
  range::PlacementPlan plan_;
  std::map<uint64_t, uint32_t> failures_;    // Counts the consecutive failures of each range.
  std::map<uint64_t, Retirement> retiring_;  // Stores that are to be taken off the list.
  std::deque<type::v1::Decision> done_;      // The newest comes first.
  uint64_t next_move_id_ = 1;
  std::map<uint64_t, RunningMove> running_;
  // Each move has a group, so that it can be cancelled alone. Its task must not destroy that group,
  // so the next round does.
  std::map<uint64_t, TaskGroup> move_tasks_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_PLACEMENT_CONTROLLER_H_
