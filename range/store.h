// A Store holds all replicas of one storage directory. The server and the simulator both run it.
//
// It is deterministic: events come in with `now`, and effects leave through ports. It has two sets
// of entry points: the *loop* side (requests, group messages, turns) and the *lease* side (store
// leases). Two threads may call the two sides at once, if the caller locks each side. The sides
// share only the log, the witness, the vitals and what the caller carries between them. Routing by
// key (server/front/routing), threads and sockets are the caller's job.
//
// Work happens in turns. The caller feeds any number of inputs and then calls RunTurn(), which
// appends to the log once, applies what is committed in one engine batch, sends, and answers.

#ifndef RASPUTIN_RANGE_STORE_H_
#define RASPUTIN_RANGE_STORE_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/core.h"
#include "consensus/lease/store_leases.h"
#include "consensus/log/shared_log.h"
#include "consensus/wire/transfer.h"
#include "kv/engine/engine.h"
#include "range/load/review.h"
#include "range/load/split_rules.h"
#include "range/state/store_options.h"
#include "range/types/census.h"
#include "range/types/health.h"
#include "range/types/lease_output.h"
#include "range/types/ports.h"
#include "range/types/replica_status.h"
#include "range/types/request.h"
#include "range/types/siblings.h"
#include "range/types/store_summary.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

// The counters start at 0 when the store is opened.
struct StoreCounters {
  uint64_t rows_swept = 0;  // Counts the garbage that passes of this store found [T-7].
  uint64_t snapshots_begun = 0;
  uint64_t snapshots_sent = 0;  // Counts the snapshots that their receiver installed.
  uint64_t snapshot_bytes_sent = 0;
  uint64_t snapshot_bytes_staged = 0;
  uint64_t snapshots_installed = 0;
  uint64_t replicas_removed = 0;
  uint64_t damaged_values_found = 0;
  ChangeCounters changes;
  LeaderOnlyCounters early;
  uint64_t lock_waits = 0;                // Counts requests that began to wait for a lock.
  uint64_t locks_met_when_applied = 0;    // Counts own proposals that a lock made void.
  uint64_t closes_on_demand = 0;          // Counts closes that the store proposed for its readers.
  uint64_t follower_reads = 0;            // Counts gets and pages that were answered as a follower.
  uint64_t read_jobs = 0;                 // Counts the reads that needed the disk.
  uint64_t load_jobs = 0;                 // Counts the jobs that loaded rows for applying.
  uint64_t sick_handovers = 0;            // Counts the handovers that began because of sickness.
  consensus::Duration paced_time{};       // For so long, writes were waiting for an engine.
  consensus::Duration copy_paced_time{};  // The same for new copies of ranges.
};

class Store {
 public:
  using LeaseOutput = range::LeaseOutput;
  using LeaseWithdrawal = range::LeaseWithdrawal;

  // Writes the manifest and nothing else. Open then creates those ranges of the bootstrap record
  // that have a replica on this store. Repeating the call is OK. Returns FAILED_PRECONDITION if the
  // directory belongs to another store or cluster.
  static absl::Status Bootstrap(consensus::log::SegmentDirectory* directory,
                                const storage::v1::StoreManifest& manifest);
  // Returns NOT_FOUND if the store was never initialised.
  static absl::StatusOr<storage::v1::StoreManifest> ReadManifest(
      consensus::log::SegmentDirectory* directory);

  // Records durably in the manifest that messages from and to `stores` are dropped for good. The
  // store must not be open.
  static absl::Status ForgetStores(consensus::log::SegmentDirectory* directory,
                                   const std::vector<StoreId>& stores);

  // Recovers the log and the state. The ports must outlive the store. Returns DATA_LOSS, with the
  // place, if the directory is damaged.
  static absl::StatusOr<std::unique_ptr<Store>> Open(const StoreOptions& options,
                                                     const Ports& ports, const ClockReading& now);
  ~Store();

  // ---- Loop side.
  void Step(const ClockReading& now, std::vector<consensus::Message> messages);
  // The answer may come during this call (reads, refusals) or any later turn.
  void Submit(const ClockReading& now, Request request);
  void OnLeaseUpdates(const ClockReading& now, std::vector<consensus::lease::LeaseUpdate> updates);
  // Reports that the wall clock of `peer` showed `wall_us` (microseconds since the Unix epoch, 0 if
  // unknown) when the local boot clock showed `received`. Call it often, because clocks can be
  // stepped. VersionClock uses the readings. The call wakes no replica.
  void OnPeerClock(StoreId peer, consensus::Instant received, uint64_t wall_us);
  // Reports that the link to or from `peer` has carried a further part of a large message [H-27].
  void OnTransfer(const ClockReading& now, StoreId peer, const consensus::wire::Transfer& transfer);
  // Tells the store which stores share a node. Call it with the last known list of all stores
  // before the first input of either side, and with each new one.
  void SetStores(const std::vector<type::v1::StoreDescriptor>& stores);
  const Siblings& siblings() const;
  // Takes over the options that are settings of the cluster: `split`, `history_yields` and
  // `compare_interval`.
  void Reconfigure(const StoreOptions& options);
  // Returns whether large values are known to be missing or damaged, and may yet be repaired [C-6].
  bool LacksValues() const;
  // Everything up to `durable` is synced.
  void OnLogDurable(const ClockReading& now, consensus::log::Lsn durable);
  // Does the due work of all groups woken since the last turn. An error stops the process [H-18].
  absl::Status RunTurn(const ClockReading& now);
  // Returns the earliest instant at which RunTurn has work without further input.
  consensus::Instant NextDeadline() const;
  // A shutdown has two steps. After each, repeat RunTurn until IsHandingOver() is false. The first
  // hands over the ranges that have other voters. The second refuses all new requests, and gives up
  // the other ranges once their writes are answered.
  void BeginShutdown(const ClockReading& now);
  void RefuseRequests();
  bool IsHandingOver() const;
  bool IsStopping() const;
  bool LeadsAny() const;
  // Begins to hand `range` over to its replica on `target`, or joins such a handover. Returns
  // FAILED_PRECONDITION if this store does not lead the range, or if the target holds no voter or
  // does not support this store's lease now.
  absl::Status TransferLease(const ClockReading& now, RangeId range, StoreId target);
  // Has a local replica apply its log up to `position`, without a quorum, and even if it was
  // outvoted. Only a recovery may do so.
  void ForceCommit(const ClockReading& now, RangeId range, consensus::LogPosition position);

  // Changes the members of a range that this store leads. If the result is OK, `completion` is
  // answered later: with kOk and the new descriptor, with kNotLeader if nothing was changed, or
  // with kOutcomeUnknown if the leadership was lost.
  //
  // After an error nothing was changed and `completion` is never called. FAILED_PRECONDITION means
  // that this store does not lead the range, or that the stores do not fit the change. ABORTED
  // means that the range has another generation. UNAVAILABLE asks for a retry: another change is
  // under way, a new voter lags, or the lease would not hold. INVALID_ARGUMENT means no voters.
  absl::Status ChangeReplicas(const ClockReading& now, RangeId range, Generation generation,
                              const ReplicaChange& change, Completion* completion);

  // Returns the time by the clock that gives versions, as a version. It may fall.
  uint64_t ClockVersion(const ClockReading& now);
  // Returns locks and outcome rows of the ranges that this store leads, if they have held up a
  // request for 100 ms or have stood for a second. One that stays is returned again, at most every
  // 100 ms. The call is cheap before StaleLocksDue.
  std::vector<StaleLock> TakeStaleLocks(const ClockReading& now);
  // Returns when to call TakeStaleLocks next, or Instant::max(). Any turn may change it.
  consensus::Instant StaleLocksDue() const;

  // Returns the record of the merge that absorbed `range`, if this store has one. A store that
  // applied the merge keeps the record for good.
  std::optional<storage::v1::AbsorbedRange> FindAbsorbed(RangeId range) const;

  // Reports the load of ranges that this store leads and whether to split them, sorted by range id.
  // It covers ranges that had a request since the last review, ranges beyond a threshold, and up to
  // `quiet_max` others in rotation. Call it about every second, and again soon while it sets `more`
  // (which may be null). It costs a few microseconds per range, plus a size query to the engine
  // where much was written.
  //
  // A verdict to split counts as an attempt, so the range gets the next one only after
  // SplitRules::pause. One call gives at most ReviewOptions::splits_max such verdicts.
  std::vector<RangeReview> ReviewRanges(const ClockReading& now, const ReviewOptions& options,
                                        bool* more = nullptr);
  // Reports the load of one range, or nullopt if this store does not lead it. It says whether a
  // threshold is exceeded, but searches for no middle key and does not count as an attempt. With
  // `briefly` it reuses the last known size and leaves out the histograms.
  std::optional<RangeReview> DescribeLoad(const ClockReading& now, RangeId range,
                                          bool briefly = false);
  // Lets `merged`, which this store leads, inherit the age and for a while the load of its two
  // halves, whose sum is `before`. Without this call a merged range counts as new. Nothing happens
  // if the range has changed since the merge.
  void CarryLoad(const ClockReading& now, const RangeDescriptor& merged,
                 const type::v1::RangeLoad& before);
  // Returns the loads of at most `max` ranges that this store leads and that had requests in the
  // last five minutes, the busiest first.
  std::vector<type::v1::RangeLoad> ListLoads(const ClockReading& now, size_t max);
  // Returns the load of all requests that this store served as a leader, with the processor time of
  // all turns. The size estimates the disk space of engine and log. Range id and age are 0.
  type::v1::RangeLoad TotalLoad(const ClockReading& now);
  // Returns, by operation, latencies and sizes of the answers given as a leader since Open.
  std::vector<type::v1::OperationLoad> ListOperations() const;
  // Returns exactly what the store has served since the caller last cleared this list. Unlike the
  // loads above, it outlasts splits and leaderships. A range may have several entries.
  std::vector<RangeTally>* Tallies();
  // Counts gets that were served under a read permit as load.
  void OnDirectReads(const ClockReading& now, const DirectReadLoad& load);
  // [E-9] Returns the highest revision of a keyspace that was answered under a permit, or 0.
  uint64_t ShownDirectly(uint64_t keyspace) const;
  // Reports the processor time of the last turn, including the feeding of its inputs.
  void OnTurnCpu(const ClockReading& now, consensus::Duration cpu);

  // Returns the stores that this one asks for leases, if they have changed. Call it after each
  // turn and pass the result to SetLeasePeers.
  std::optional<std::vector<StoreId>> TakeLeasePeers();
  // Returns whether `store` shares a range with this one, by the applied state or by the log.
  bool SharesRangeWith(StoreId store) const;

  StoreCounters counters() const;
  const Health& health() const;
  // Counts the committed entries that the replicas have yet to apply.
  uint64_t CountUnapplied() const;
  // Describes every replica. DescribeReplica and CountReplicas are cheaper.
  std::vector<ReplicaStatus> ListReplicas(const ClockReading& now) const;
  // Returns the ranges led with a valid lease, sorted by id. It is cheaper than ListReplicas.
  std::vector<LedRange> ListLed(const ClockReading& now) const;
  CopyReport ReportCopies(const ClockReading& now) const;
  // Returns the other stores that support this store's lease now, sorted by id.
  std::vector<StoreId> ListSupporting(const ClockReading& now) const;
  // Returns nullopt if this store has no replica of the range.
  std::optional<ReplicaStatus> DescribeReplica(const ClockReading& now, RangeId range) const;
  ReplicaCounts CountReplicas(const ClockReading& now) const;
  Census TakeCensus(const ClockReading& now) const;
  const storage::v1::StoreManifest& manifest() const;

  // ---- Lease side.
  void SetLeasePeers(const std::vector<StoreId>& peers);
  void LeaseTick(const ClockReading& now);
  void LeaseStep(const ClockReading& now, const consensus::lease::LeaseMessage& message);
  // Takes a message from a store of this cluster that the list lacks. It gets no answer, but may
  // show that this store has gone back to a time before the sender joined [S-10].
  void LeaseHearStranger(const ClockReading& now, const consensus::lease::LeaseMessage& message);
  // See StoreLeases::SetConnected.
  void SetLeaseConnected(const ClockReading& now, StoreId peer, bool is_connected);
  // A write job began at `started` and everything up to `durable` is synced.
  // Returns true if a lease record has become durable. Its output should then be taken at once.
  bool LeaseLogDurable(const ClockReading& now, const consensus::DualInstant& started,
                       consensus::log::Lsn durable);
  // See StoreLeases::SetLoopBusySince.
  void SetLeaseLoopBusySince(std::optional<consensus::Instant> since);
  // Withdraws the promise to `peer` [S-9]; see StoreLeases::Withdraw. Repeat the call until the
  // outcome is kNothing, which means that the withdrawal is durable.
  LeaseWithdrawal LeaseWithdraw(const ClockReading& now, StoreId peer);
  LeaseOutput TakeLeaseOutput();
  consensus::Instant NextLeaseDeadline() const;
  // Says why this store refuses a peer [S-10] [S-12], or returns an empty string.
  std::string DescribeRollback() const;

  // ---- The shared log, driven by the log writer (thread-safe).
  consensus::log::SharedLog* log();

 private:
  class Impl;
  explicit Store(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_STORE_H_
