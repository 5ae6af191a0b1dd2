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
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "range/placement/planner.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/autopilot/decision_log.h"
#include "server/front/autopilot/placement_view.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/cluster_lease_calls.h"
#include "server/front/calls/cluster_replica_calls.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/range_changes/range_splitter.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class PlacementController {
 public:
  // `port` may be null.
  PlacementController(const FrontOptions& options, DecisionsPort* port, CallTable* calls,
                      MetaClient* meta, Dispatcher* dispatcher, ClusterLeaseCalls* lease_calls,
                      ClusterReplicaCalls* replica_calls, RangeSplitter* splitter,
                      const ClusterVersion* cluster_version, DecisionLog* log,
                      FrontCounters* counters);
  ~PlacementController();

  // Takes the event of range::Observer. It may be called within the store's turn.
  void OnLeader(RangeId range, StoreId leader);

  // Handles changes of leadership, ended moves and due rounds. Returns true if there were any.
  bool Run(const ClockReading& now);
  bool HasWork() const;

  // Returns the plan, or nullopt if this store does not lead the meta range.
  std::optional<admin::v1::GetPlanResponse> Describe(const ClockReading& now) const;

 private:
  // A running move. It ends when its call ends.
  struct RunningMove;
  struct Retirement {
    bool asked = false;  // The command was sent to the meta range and is not yet answered.
    Instant retry_at = Instant::min();
    std::string refused;  // The reason for the last refusal, if there was one.
  };
  struct EndedMove {
    uint64_t running = 0;
    CallResult result;
  };

  void Activate(const ClockReading& now);
  void Deactivate();
  // These are the steps of a round, in order.
  void StartRound(const ClockReading& now);
  void ReadChanges(const ClockReading& now);
  // `change` becomes the position in the change feed once the last page is read.
  void ReadRanges(const ClockReading& now, const std::string& from, uint64_t change);
  void ReadStores(const ClockReading& now);
  void ReadCollections(const ClockReading& now);
  void ReadPlacement(const ClockReading& now);
  void AskLoads(const ClockReading& now, Duration pause);
  void AskLoad(const ClockReading& now, uint64_t store);
  // Continues the round when every responsive store has answered or timed out.
  void AwaitAnswers(const ClockReading& now);
  bool AwaitsAnswers() const;
  void OnAnswers(const ClockReading& now);
  // Plans and starts moves. Returns false instead if the stores' answers are too old to start one.
  bool Plan(const ClockReading& now);
  void EndRound(const ClockReading& now);
  void ScheduleRound(const ClockReading& now, Duration wait);

  // Returns true if the answer is a success and belongs to the current epoch. A failure ends the
  // round.
  bool RoundContinues(const ClockReading& now, uint64_t epoch, const RangeAnswer& answer);
  using Read = std::function<void(const ClockReading& now, storage::v1::MetaQueryResult result)>;
  // Reads the meta range, and calls `read` if the round continues.
  void Query(const ClockReading& now, const storage::v1::MetaQuery& query, Read read);

  // Returns true if a move is running or planned, or a store is missing or could be relieved.
  bool IsBusy(const ClockReading& now) const;
  // Returns true once every store has answered, or the first wait for them is over.
  bool Ready(const ClockReading& now) const;
  // Splits a vacant range off the last one if that is due. The last range is blocked in the
  // snapshot meanwhile, so that the vacant one does not begin with fewer replicas.
  void KeepEndVacant(const ClockReading& now, range::PlacementSnapshot* snapshot);
  void GiveUpOnSilentStores(const ClockReading& now);
  // Returns the move's target or the range's leader if that store is silent, and 0 otherwise.
  uint64_t SilentStoreOf(const ClockReading& now, const range::PlacementMove& move) const;
  void StartMove(const ClockReading& now, const range::PlacementMove& move);
  // Returns how many voters the move should leave, going by the directory.
  size_t VotersAfter(const range::PlacementMove& move) const;
  void OnMoveEnded(const ClockReading& now, const EndedMove& ended);
  void Retire(const ClockReading& now, StoreId store);
  // Records a decision in the log, and passes it to the port if it is new.
  void Announce(const type::v1::Decision& decision);
  // Announces a finished decision, and keeps it for Describe.
  void AnnounceFinished(type::v1::Decision decision);
  // Shortens an idle interval, so that a store is asked several times before it counts as silent.
  Duration IdleInterval(Duration usual) const;
  type::v1::Decision DecisionOf(const ClockReading& now, const range::PlacementMove& move) const;

  const FrontOptions options_;
  DecisionsPort* const port_;
  CallTable* const calls_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  ClusterLeaseCalls* const lease_calls_;
  ClusterReplicaCalls* const replica_calls_;
  RangeSplitter* const splitter_;
  const ClusterVersion* const cluster_version_;
  DecisionLog* const log_;
  FrontCounters* const counters_;

  bool leads_ = false;   // The store last reported that it leads the meta range.
  bool active_ = false;  // Follows leads_ at the next Run.
  uint64_t epoch_ = 0;   // Grows with each activation, so that older answers are ignored.
  Instant began_;
  bool round_wanted_ = false;
  bool round_busy_ = false;
  uint64_t rounds_ = 0;  // Lets a timer notice that a later round has made it obsolete.
  // The position in the change feed. It is 0 until a full read has ended.
  uint64_t feed_position_ = 0;
  PlacementView view_;
  Instant loads_asked_ = Instant::min();
  std::set<uint64_t> load_awaited_;  // The stores that were asked and have not yet answered.
  bool awaiting_ = false;            // The round waits for load reports.
  bool asked_again_ = false;         // This round has already asked for fresher reports.
  bool ranges_changed_ = false;      // This round has read new descriptors.
  Instant planned_at_ = Instant::min();
  Instant backoff_ends_;  // When the last backoff after a failed move ends.
  bool paused_ = false;
  bool splits_end_ = false;
  Instant splits_end_again_ = Instant::min();  // A failed split is not repeated before this.
  range::PlacementPlan plan_;
  uint64_t next_running_ = 1;
  std::map<uint64_t, std::unique_ptr<RunningMove>> running_;
  std::vector<EndedMove> ended_;
  std::map<uint64_t, uint32_t> failures_;    // Counts the consecutive failures of each range.
  std::map<uint64_t, Retirement> retiring_;  // Stores that are to be taken off the list.
  std::deque<type::v1::Decision> done_;      // The newest comes first.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_PLACEMENT_CONTROLLER_H_
