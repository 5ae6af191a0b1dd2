// A simulated cluster of cores, with in-memory logs, store leases, a network and disks.
//
// A run depends only on the seed. One thread works through a queue of events in simulated time, and
// each store's clock runs at its own rate. The cluster checks Election Safety, Log Matching, Leader
// Completeness, State Machine Safety, Lease Disjointness, the freshness of reads and the invariants
// of each core. It collects violations instead of aborting. It also does the work of a core's
// owner: it sends snapshots, removes replicas and cuts logs. Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_TESTING_CORE_CLUSTER_H_
#define RASPUTIN_CONSENSUS_CORE_TESTING_CORE_CLUSTER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <queue>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/core/core.h"
#include "consensus/core/testing/core_invariants.h"
#include "consensus/core/testing/core_trace.h"
#include "consensus/core/testing/fake_store_leases.h"
#include "consensus/core/testing/vector_log.h"

namespace rasputin::consensus {

struct ClusterOptions {
  int replicas = 3;  // The initial replicas are placed on the first stores.
  int stores = 0;    // 0 means one per replica. Further stores are spares for new members.
  uint64_t seed = 1;
  bool child_of_split = false;  // The first replica leads term 1 without a campaign [H-15].
  Duration lease_duration = std::chrono::milliseconds(2000);
  double loss = 0;       // The probability that a message is lost.
  double duplicate = 0;  // The probability that a message arrives twice.
  Duration delay_min = std::chrono::microseconds(100);
  Duration delay_max = std::chrono::milliseconds(5);  // This is added to delay_min.
  double long_delay = 0;  // The share of messages that are delayed by up to the lease duration.
  Duration sync_max = std::chrono::milliseconds(5);
  double slow_sync = 0;  // The share of syncs that take up to slow_sync_max instead.
  Duration slow_sync_max = std::chrono::milliseconds(300);
  double rate_error = 0.01;           // Clocks run at 1 +- this.
  double partition_at_change = 0.15;  // The share of membership changes with a partition.
  size_t payload_bytes = 8;
  size_t append_bytes_max = 32;  // The payload limit of one append message.
  CoreTrace* trace = nullptr;    // If set, the cluster begins and feeds it. The caller ends it.
};

struct ClusterCounts {
  uint64_t messages = 0;
  uint64_t group_messages = 0;
  uint64_t elections = 0;
  uint64_t abdications = 0;
  uint64_t crashes = 0;
  uint64_t acknowledged = 0;
  uint64_t reads = 0;
  uint64_t read_indexes = 0;
  uint64_t pulls = 0;
  uint64_t truncations = 0;
  uint64_t transfers = 0;
  uint64_t releases = 0;
  uint64_t bindings_ended = 0;
  uint64_t changes = 0;        // Accepted membership changes.
  uint64_t joint_changes = 0;  // Accepted changes that needed a joint configuration.
  uint64_t removals = 0;       // Removed replicas.
  uint64_t snapshots = 0;      // Installed snapshots.
  uint64_t created = 0;        // Snapshots that created a replica.
  uint64_t reelections = 0;    // New terms that a leader entered without a pause [H-12].
  uint64_t leader_changes = 0;
};

class CoreCluster {
 public:
  explicit CoreCluster(const ClusterOptions& options);
  ~CoreCluster();

  // Simulated time advances only in these two functions. Everywhere in this class, `replica` is the
  // index of a store, counting from 0.
  void RunFor(Duration duration);
  bool RunUntil(Duration limit, const std::function<bool()>& done);

  // ---- Faults.
  void Cut(int from, int to);  // Cuts one direction only.
  void CutBoth(int a, int b);
  void Isolate(int replica);
  void HealAll();
  void Crash(int replica);
  void Restart(int replica);
  void StallDisk(int replica, bool stalled);
  // Raises an unbound replica's term as if it had campaigned `terms` times without being heard.
  // Returns false if the replica is bound, leading, paused or down.
  bool RaiseTermAlone(int replica, uint64_t terms);
  // Pauses the process while its clocks keep running. It handles waiting messages afterwards.
  void Pause(int replica, Duration duration);
  // Makes proposals and reads, and injects a fault with the probability `fault_rate`.
  void RandomStep(double fault_rate);
  // May cut a log, raise one replica's term, and propose a membership change at the leader. Some
  // changes come with a network partition.
  void RandomChange();
  void EndAllFaults();

  // ---- Work.
  int Leader() const;  // Returns -1 unless exactly one replica may serve reads.
  ProposeStatus Change(int replica, const Configuration& target);
  // Discards the log up to the applied index, if those entries are durable.
  void CutLog(int replica);
  // Returns a member on `store` whose id is above all that `leader` knows.
  Member NewMember(int leader, int store) const;
  bool Propose(int replica);
  bool Transfer(int replica, int target);
  void AbdicateLeader(int replica);
  void TryRead(int replica);
  // Delivers every snapshot that was ever sent once more.
  void RepeatSnapshots();
  // Makes each replica ask whether it is still bound, as unserved client requests do [H-11].
  void QueryBindings();
  Core& core(int replica) { return *nodes_[replica].core; }
  bool up(int replica) const { return nodes_[replica].core != nullptr; }
  ClockReading Now(int replica) const;
  Duration now() const { return now_; }
  uint64_t Random(uint64_t below);
  // This is called for each message between cores. If it returns true, the message is lost.
  std::function<bool(const Message&)> drop;
  // Hands a message to the network. A test delays a message by dropping it and sending it later.
  void Deliver(Message message);

  int stores() const { return static_cast<int>(nodes_.size()); }
  void CheckLogs();
  const std::vector<std::string>& violations() const { return violations_; }
  const ClusterCounts& counts() const { return counts_; }
  // Returns a hash of all events and applied entries. The same seed gives the same hash.
  uint64_t hash() const { return hash_; }

 private:
  struct PendingWrite {
    uint64_t sequence = 0;
    std::optional<HardState> hard_state;
    std::vector<Entry> entries;
    std::vector<Message> send_after;
  };
  struct Node {
    StoreId store;
    ReplicaId replica;  // Unset if the store has no replica.
    bool running = true;
    ReplicaId tombstone;  // The highest replica id that was removed from this store.
    bool removed = false;
    std::set<ReplicaId> transfers;  // The receivers of the snapshots that are being sent.
    // The last applied configuration, and the highest replica id in any applied configuration.
    Configuration applied_configuration;
    ReplicaId applied_highest;
    LogPosition durable_start;  // The durable log starts where the durable state ends.
    Configuration durable_configuration;
    ReplicaId durable_highest;
    double rate = 0;
    Duration base{};
    std::unique_ptr<FakeStoreLeases> leases;
    std::unique_ptr<VectorLog> log;  // The log including its unsynced entries.
    std::vector<Entry> durable_entries;
    HardState durable;
    std::unique_ptr<Core> core;
    std::unique_ptr<CoreInvariants> invariants;
    std::vector<PendingWrite> persisting;
    bool sync_running = false;
    bool disk_stalled = false;
    Duration paused_until{};
    uint64_t incarnation = 0;  // This grows when the core is destroyed, to cancel its events.
    Instant wake_at = Instant::max();
    std::map<uint64_t, Index> read_index_floor;
  };
  struct Event {
    Duration at;
    uint64_t order;
    std::function<void()> run;
  };
  struct Later {
    bool operator()(const Event& a, const Event& b) const {
      return a.at != b.at ? a.at > b.at : a.order > b.order;
    }
  };

  void At(Duration delay, std::function<void()> run);
  // Schedules `run` like At(), but defers it while the process is paused.
  void AtProcess(int replica, Duration delay, std::function<void()> run);
  Duration NetworkDelay();
  bool Lost(int from, int to);
  void Start(int replica);
  // Makes the oldest waiting write durable.
  void Persist(int replica, const PendingWrite& write);
  void TakeReadies(int replica);
  void ProcessReady(int replica, Ready ready);
  void StartSync(int replica);
  void FinishSync(int replica);
  void ScheduleWake(int replica);
  // Returns whether the core must be ticked.
  bool AdvanceLeases(int replica);
  void LeaseRound(int replica);
  void SendLeaseRequest(int from, int to);
  struct Snapshot {
    ReplicaId to;
    Term term;
    LogPosition position;
    Configuration configuration;
    ReplicaId highest;
  };
  struct SentSnapshot {
    int at;
    Snapshot snapshot;
  };
  void ApplyConfiguration(int replica, const Entry& entry);
  void SendSnapshot(int from, ReplicaId to);
  // Returns whether the receiver now holds the snapshot's state or a newer one.
  bool InstallSnapshot(int at, const Snapshot& snapshot);
  void RemoveReplica(int replica);
  void PartitionAround(int leader, const Configuration& target);
  // Handles a message to or from a former member. Returns false if the core should get the message.
  bool HandleNonMemberMessage(int to, const Message& message);
  void NotifyRemoved(int from, const Message& message);
  void Apply(int replica, const std::vector<Entry>& entries);
  void Observe(const rasputin::consensus::Event& event, int replica);
  void CheckLeaderIsComplete(int replica, Term term);
  void CheckAll();
  void Violation(const std::string& what);
  static int IndexOf(StoreId store) { return static_cast<int>(store.value()) - 101; }
  Configuration MakeConfiguration() const;
  void AddToHash(uint64_t value);

  const ClusterOptions options_;
  CoreTrace* const trace_ = options_.trace;
  std::vector<Node> nodes_;
  std::priority_queue<Event, std::vector<Event>, Later> events_;
  uint64_t order_ = 0;
  Duration now_{};
  uint64_t random_state_;
  std::vector<std::vector<bool>> cut_;
  double loss_;
  std::vector<std::string> violations_;
  ClusterCounts counts_;
  uint64_t hash_ = 1469598103934665603ULL;
  uint64_t next_payload_ = 1;

  std::vector<SentSnapshot> snapshots_sent_;
  std::map<Term, ReplicaId> leaders_;
  ReplicaId last_leader_;
  std::map<Index, std::pair<Term, std::string>> committed_;
  // The lowest term in which each entry was known to be committed.
  std::map<Index, Term> committed_in_;
  std::map<std::pair<Term, Index>, int> proposed_;  // The replica that proposed each entry.
  Index acknowledged_;  // The highest index whose proposer got an answer.
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_TESTING_CORE_CLUSTER_H_
