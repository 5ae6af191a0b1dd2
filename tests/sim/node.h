// One simulated machine: a disk, an engine, clocks, and a process that runs the real Store.
//
// Plays the parts that threads play in the server: the executor (turns), the log writer (one job at
// a time, each takes simulated time), the store lease thread and the readers. Every
// one of them may be paused, slow or killed at any event. Not responsible for what connects
// machines (cluster.h). Not thread-safe.
//
// Invariant: while the process is dead, nothing of it runs: every scheduled event carries the
// incarnation it belongs to.

#ifndef RASPUTIN_TESTS_SIM_NODE_H_
#define RASPUTIN_TESTS_SIM_NODE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/log/shared_log.h"
#include "consensus/log/testing/memory_directory.h"
#include "kv/blob/blob_engine.h"
#include "kv/engine/testing/memory_engine.h"
#include "range/store.h"
#include "range/testing/seeded_ports.h"
#include "tests/sim/blob_disk.h"
#include "tests/sim/front_desk.h"
#include "tests/sim/node_listener.h"
#include "tests/sim/random.h"
#include "tests/sim/scheduler.h"
#include "tests/sim/sim_clock.h"

namespace rasputin::sim {

// How fast the machine's parts are.
struct MachineSpeed {
  RealTime turn_delay_mean = 20 * kMicrosecond;   // From input to the executor's turn.
  RealTime lease_delay_mean = 20 * kMicrosecond;  // From input to the lease thread.
  RealTime sync_min = 200 * kMicrosecond;
  RealTime sync_mean_extra = 300 * kMicrosecond;
  double sync_tail_chance = 0;  // Of a sync that takes far longer.
  RealTime sync_tail_mean = 100 * kMillisecond;
  RealTime flush_mean = 50 * kMillisecond;     // Of an engine's flush.
  RealTime job_wait_mean = 30 * kMicrosecond;  // Before a job runs, and again before it is done.
};

struct NodeOptions {
  int number = 0;  // From 0; the store's id is number + 1.
  range::StoreOptions store;
  std::optional<kv::BlobOptions> blob;  // Without these, no value is separated.
  ClockErrors clock;
  MachineSpeed speed;
  uint32_t cold_one_in = 0;  // See MemoryEngine::SetCold.
  // The run's hash also covers the bytes of messages, answers and rows.
  bool hashes_bytes = false;
  bool front_end = false;      // The process has one, which takes calls and forwards.
  server::FrontOptions front;  // Seed and book are the node's own.
  // Connections are checked once a second, not for each request, so that long waits are normal.
  bool patient_connections = false;
  bool watches_connections = true;  // If false, no wait breaks a connection.
  // Called before a process opens the store.
  std::function<void(int node)> before_start;
};

// What a kill leaves of the disk's cache.
enum class KillKind : uint8_t {
  kProcess = 1,    // kill -9: the operating system lives and keeps what was written.
  kPowerLoss = 2,  // Unsynced sectors may be lost or torn; monotonic clocks start anew.
};

class Node : private range::Transport, private range::Observer, private range::Clock {
 public:
  using Reply = std::function<void(range::Response)>;

  struct Counters {
    uint64_t starts = 0;
    uint64_t kills = 0;
    uint64_t power_losses = 0;
    uint64_t kills_during_write = 0;
    uint64_t torn_tails = 0;  // Recoveries that discarded a torn tail.
    uint64_t turns = 0;
    uint64_t syncs = 0;
    uint64_t flushes = 0;
    uint64_t pauses = 0;
    uint64_t disk_errors = 0;      // Of the log's disk: reads, writes, syncs.
    uint64_t looks_for_space = 0;  // Of the log writer, on a full disk.
    uint64_t engine_stalls = 0;
    uint64_t engine_failures = 0;
    uint64_t unsynced_blob_losses = 0;  // The power failed while bulk files were not synced.
    uint64_t kills_with_dead_values = 0;
    uint64_t kills_with_queued_values = 0;
    uint64_t blob_backlogs = 0;  // Large entries had to wait for a sync.
    uint64_t reserves_spent = 0;
    uint64_t jobs_stalled = 0;  // Jobs were due while the disk was stalled.
  };

  Node(const NodeOptions& options, Scheduler* scheduler, const Random& random,
       NodeListener* listener);
  ~Node() override;

  // The store does not come back: its identity never speaks again.
  void Retire();
  bool retired() const { return retired_; }
  // Whether a disk holds something else than was written to it.
  bool Damaged() const { return directory_.Damaged() || engine_.DamagedRows() > 0; }
  // An error that the store found by itself, outside of its turns; the process ends.
  void FailWith(const absl::Status& status);
  // Its last process ended for an error before it ran.
  bool failed_at_start() const { return failed_at_start_; }
  consensus::log::LogOptions LogOptions() const;

  // Writes the first state of a cluster to the empty disk.
  absl::Status Bootstrap(const storage::v1::StoreManifest& manifest);

  // Sets the program of the next process. `versions` must outlive the node.
  void SetProgram(const server::UpgradeOptions& upgrade, server::VersionPort* versions) {
    options_.front.upgrade = upgrade;
    versions_ = versions;
  }
  void Start();
  void Kill(KillKind kind);
  // Kills it while its next write of the log is under way.
  void KillAtNextWrite(KillKind kind) { kill_at_next_write_ = kind; }
  void SpareNextWrite() {
    kill_at_next_write_.reset();
    fail_next_.reset();
  }
  bool to_be_killed() const { return kill_at_next_write_.has_value(); }
  bool alive() const { return store_ != nullptr; }
  // Nothing of the process runs for `length` (SIGSTOP); its machine's clocks go on. `suspend`: the
  // machine sleeps, which stops MONOTONIC_RAW too.
  void Pause(RealTime length, bool suspend);
  bool paused() const { return paused_until_ != 0; }
  // Ends a pause early.
  void Resume();
  // The executor hangs in its turn for `length`; the log writer and the lease thread go on.
  void HangLoop(RealTime length);
  bool loop_hangs() const { return hangs_since_.has_value(); }
  // Ends that early.
  void ReleaseLoop();

  // Disk faults. A stalled disk completes nothing until it is released.
  void StallDisk(bool stalled);
  bool disk_stalled() const { return disk_stalled_; }
  void FillDisk(bool full);
  bool disk_full() const { return disk_full_; }
  // EIO from the log's disk, once. The process ends [H-18].
  void FailNext(consensus::log::DiskOperation operation) { fail_next_ = operation; }
  // The engine refuses writes until released, or until the process ends.
  void StallEngine(bool stalled);
  // The engine's next write fails. The process ends [H-18].
  void FailEngine();
  void set_speed(const MachineSpeed& speed) { options_.speed = speed; }
  // The next turn will use a time that was read before a pause.
  bool clock_is_stale() const { return stale_now_.has_value(); }
  SimClock* clock() { return &clock_; }

  // Inputs from the network; dropped if the process is dead.
  void DeliverGroupMessages(std::vector<consensus::Message> messages);
  // See range::Store::OnTransfer.
  void DeliverTransfer(int peer, const consensus::wire::Transfer& transfer);
  void DeliverLeaseMessage(const consensus::lease::LeaseMessage& message);
  void EndLeaseStream(int peer);
  // `request.completion` and `request.deadline` are set here. `reply` is called at most once, never
  // after a kill.
  void Submit(range::Request request, RealTime time_left, Reply reply);
  // A client's call to the front end; as Submit. FrontDesk::Call explains `turns`.
  void Call(server::Rpc method, absl::Cord request, RealTime time_left,
            FrontDesk::Answered answered, FrontDesk::Admitted caller = nullptr,
            std::shared_ptr<FrontStream> stream = nullptr, uint64_t keyspace = 0, int turns = 0);
  // Has the front end look at the flags of its streams.
  void WakeStreams() {
    if (alive()) RequestTurn();
  }
  // `open` is called for each new front end. It may add to the options, and returns the port.
  using OpenPermissions = std::function<server::PermissionsPort*(server::FrontOptions*)>;
  void FollowPermissions(OpenPermissions open) { open_permissions_ = std::move(open); }
  void DeliverForward(int from, server::ForwardRequest request);
  void DeliverForwardReply(int from, server::ForwardReply reply);
  void BreakConnection(int peer);
  void TransferLease(range::RangeId range, range::StoreId target);
  // `reply` is called at most once; not if the store refuses at once.
  void ChangeReplicas(range::RangeId range, range::Generation generation,
                      const range::ReplicaChange& change, Reply reply);
  void BeginShutdown();

  // What the replicas say of themselves at this very instant, were they asked; nothing if dead.
  std::vector<range::ReplicaStatus> ListReplicas() const;
  range::Store* store() { return store_.get(); }
  const FrontDesk* front_desk() const { return front_desk_.get(); }
  int number() const { return options_.number; }
  const Counters& counters() const { return counters_; }
  const range::DelayedReaders& readers() const { return readers_; }
  // Adds the rows to the run's hash; see NodeOptions::hashes_bytes.
  void HashRows();
  // Of all processes so far.
  range::StoreCounters store_counters() const;
  // Holds what all processes of the store have reported, by range and term.
  const auto& early_losses() const { return early_losses_; }
  // At most so many losses were counted only in memory, on a full disk, when a process ended.
  uint64_t early_writes_unsaved() const { return early_writes_unsaved_; }
  // Shows the ordinary values, also while the process is dead. See BlobDisk.
  const kv::Engine& engine() const {
    if (options_.blob.has_value()) return blob_disk_;
    return engine_;
  }
  const BlobDisk& blob_disk() const { return blob_disk_; }
  // Returns false if no row names a value in a bulk file.
  bool FlipBlobBit(Random* random) {
    const bool flipped = blob_disk_.FlipBit(random);
    has_flipped_bits_ |= flipped;
    return flipped;
  }
  bool has_flipped_bits() const { return has_flipped_bits_; }
  kv::MemoryEngine* mutable_engine() { return &engine_; }
  consensus::log::MemoryDirectory* directory() { return &directory_; }

 private:
  struct Waiter;

  // range::Transport, Observer, Clock.
  void Send(range::StoreId to, std::vector<consensus::Message> messages) override;
  void OnEvent(const consensus::Event& event) override;
  void OnDescriptor(const range::RangeDescriptor& descriptor, bool leads) override;
  void OnLeader(range::RangeId range, range::StoreId leader) override;
  void OnHalt(const range::Halt& halt) override { listener_->OnHalt(options_.number, halt); }
  void OnCompared(range::RangeId range, const type::v1::RangeComparison& verdict) override {
    listener_->OnCompared(options_.number, range, verdict);
  }
  void OnInstalled(range::RangeId range, consensus::LogPosition position) override {
    listener_->OnInstalled(options_.number, range, position);
  }
  void OnLeaderOnlyLoss(const range::LeaderOnlyLoss& loss) override {
    early_losses_[{loss.range, loss.term}] = loss;
  }
  void OnReadPermit(const std::shared_ptr<const range::ReadPermit>& permit) override;
  void OnRemoved(range::RangeId range) override;
  void OnApplied(range::RangeId range, consensus::Index index, consensus::Term term,
                 const absl::Cord& command) override;
  consensus::ClockReading Now() override { return clock_.At(scheduler_->now()); }

  // Runs `action` after `delay` if this process still lives then; when paused, at its resumption.
  void Schedule(RealTime delay, const char* label, void (Node::*action)());
  void RunWhenAwake(uint64_t incarnation, const char* label, void (Node::*action)());

  absl::StatusOr<std::unique_ptr<range::Store>> OpenStore();
  // Fails if a row names nothing, which a repair would otherwise hide.
  absl::Status AuditBlobFiles() const;
  void WriteBlobFiles();
  void SyncBlobFiles();
  void ScrubBlobFiles();
  void OpenFrontDesk();
  void WriteBook();
  void TellOfFrontEnd();
  void WatchConnection(int peer);
  void CheckConnections();
  void RequestTurn();
  void Turn();
  void SubmitPending(const consensus::ClockReading& now);
  void ChangePending(const consensus::ClockReading& now);
  // Schedules the end of a job's wait, and returns its time.
  RealTime DrawJobWait();
  void RunJobs();
  void RequestLeaseTurn();
  void LeaseTurn();
  void ArmTimers();
  void LoopTimer();
  void LeaseTimer();
  void StartWrite();
  void CompleteWrite();
  void KillDuringWrite();
  void CompleteFlush();
  void StartFlush();
  void LeaveWriteUnfinished();
  void LookForSpace();
  void CountTornTail();
  void End(consensus::log::CrashKind crash);
  void Fail(const absl::Status& status);

  NodeOptions options_;
  Scheduler* scheduler_;
  Random random_;
  NodeListener* listener_;
  SimClock clock_;
  consensus::log::MemoryDirectory directory_;
  kv::MemoryEngine engine_;
  BlobDisk blob_disk_{&engine_};
  std::unique_ptr<kv::BlobEngine> blob_engine_;
  std::string scrubbed_to_;
  Random job_random_ = random_.Fork(1);
  range::DelayedReaders readers_{[this] { return DrawJobWait(); }};
  std::unique_ptr<range::Store> store_;
  std::unique_ptr<FrontDesk> front_desk_;
  server::VersionPort* versions_ = nullptr;
  OpenPermissions open_permissions_;
  std::set<int> watched_;                           // The peers of patient connections.
  server::FrontCounters front_seen_;                // What was told of them.
  storage::v1::StoreBook book_;                     // On the disk.
  std::optional<storage::v1::StoreBook> new_book_;  // On its way there.
  uint64_t incarnation_ = 0;

  RealTime paused_until_ = 0;  // 0: it is not.
  struct Waiting {
    const char* label;
    void (Node::*action)();
  };
  std::vector<Waiting> waiting_;                   // For the end of the pause.
  std::optional<consensus::Instant> hangs_since_;  // By the process's clock.
  uint64_t hang_ = 0;                              // The last one.
  bool turn_waits_ = false;                        // For the event loop that hangs.
  // The executor read its clock before the pause and uses it for what came in meanwhile.
  std::optional<consensus::ClockReading> stale_now_;
  bool disk_stalled_ = false;
  bool disk_full_ = false;
  std::optional<consensus::log::DiskOperation> fail_next_;
  bool fail_unfinished_sync_ = false;
  bool running_ = false;      // The event is one of the process.
  bool disk_failed_ = false;  // It has met an error that was made.
  bool engine_failed_ = false;
  bool retired_ = false;
  bool failed_at_start_ = false;

  // Inputs of the next turn.
  std::vector<consensus::Message> messages_;
  std::vector<consensus::lease::LeaseUpdate> lease_updates_;
  consensus::log::Lsn durable_;
  std::vector<range::Request> requests_;
  std::vector<std::pair<range::RangeId, range::StoreId>> transfers_;
  struct PendingChange {
    range::RangeId range;
    range::Generation generation;
    range::ReplicaChange change;
    Reply reply;
  };
  std::vector<PendingChange> changes_;
  bool shutdown_requested_ = false;
  bool turn_requested_ = false;
  RealTime loop_timer_ = 0;  // 0: not armed.

  // Inputs of the lease thread.
  std::vector<consensus::lease::LeaseMessage> lease_messages_;
  std::vector<range::StoreId> ended_streams_;
  struct CompletedWrite {
    consensus::DualInstant started;
    consensus::log::Lsn durable;
  };
  std::vector<CompletedWrite> completed_writes_;
  std::optional<std::vector<range::StoreId>> new_peers_;
  bool lease_turn_requested_ = false;
  RealTime lease_timer_ = 0;

  std::unique_ptr<consensus::log::WriteJob> write_;
  consensus::DualInstant write_started_;
  std::optional<KillKind> kill_at_next_write_;
  bool write_due_ = false;  // Would be complete, but the disk is stalled.
  bool jobs_due_ = false;   // The same holds for jobs.
  bool flushing_ = false;
  bool writing_blob_ = false;
  bool syncing_blob_ = false;

  range::StoreCounters ended_counters_;  // Of processes that ended.
  uint64_t next_waiter_ = 1;
  std::map<uint64_t, std::unique_ptr<Waiter>> waiters_;
  Counters counters_;
  std::map<std::pair<range::RangeId, consensus::Term>, range::LeaderOnlyLoss> early_losses_;
  uint64_t early_writes_unsaved_ = 0;
  uint64_t early_writes_at_end_ = 0;  // The last process knew of so many, on a full disk.
  bool has_flipped_bits_ = false;
  bool disk_was_full_ = false;  // This holds for the life of the running process.
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_NODE_H_
