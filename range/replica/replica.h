// One replica of one range: a proposer, an applier and a reader around one ReplicaState.
//
// The replica starts and stops these parts, and gives each request to the right one. The store
// drives them. It also appends to the log, sends the messages, and creates the child of a split.
// The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_REPLICA_H_
#define RASPUTIN_RANGE_REPLICA_REPLICA_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "consensus/driver/group.h"
#include "kv/range_state/range_rows.h"
#include "range/load/load_book.h"
#include "range/replica/freeze_waits.h"
#include "range/replica/lock_waits.h"
#include "range/replica/pending_request.h"
#include "range/replica/proposals.h"
#include "range/replica/replica_applier.h"
#include "range/replica/replica_context.h"
#include "range/replica/replica_proposer.h"
#include "range/replica/replica_reader.h"
#include "range/replica/replica_state.h"
#include "range/types/request.h"

namespace rasputin::range {

class Replica {
 public:
  // The engine must hold the range's rows as of `applied`.
  Replica(ReplicaContext* context, RangeDescriptor descriptor, const kv::AppliedState& applied);

  // Starts the consensus group, whose log records must be durable. `committed` is an index known to
  // be committed; see IsReplaying.
  void Start(const consensus::CoreOptions& options, const consensus::HardState& hard_state,
             bool leads_first_term, const ClockReading& now, consensus::Index committed = {});
  // Answers all waiting callers, because the replica is about to be destroyed.
  void Stop(std::vector<Answer>* answers);
  // Tells all waiting callers that `left` absorbed the range and their requests were not executed.
  void StopAbsorbed(const RangeDescriptor& left, std::vector<Answer>* answers);

  ReplicaProposer& proposer() { return proposer_; }
  ReplicaApplier& applier() { return applier_; }
  const ReplicaApplier& applier() const { return applier_; }
  ReplicaReader& reader() { return reader_; }
  const ReplicaReader& reader() const { return reader_; }
  const LockWaits& lock_waits() const { return locks_; }
  ReplicaState& state() { return state_; }
  const ReplicaState& state() const { return state_; }

  bool started() const { return state_.group != nullptr; }
  consensus::Group& group() { return *state_.group; }
  const consensus::Group& group() const { return *state_.group; }
  const RangeDescriptor& descriptor() const { return state_.descriptor; }
  const kv::RangeScope& scope() const { return state_.scope(); }
  RangeId range() const { return state_.range(); }
  RangeLoadState& load() { return state_.load; }
  const RangeLoadState& load() const { return state_.load; }
  ReplicaId self() const { return state_.self; }
  consensus::Index applied() const { return state_.applied(); }
  // Returns whether the replica has yet to replay splits whose children exist here only in the log.
  // Until then it must be neither removed nor replaced by a snapshot.
  bool IsReplaying() const { return applied() < state_.replays_to; }
  const Halt* halt() const;  // Returns null unless the replica has halted.
  VersionSummary SummarizeVersions() const;
  // Works like kv::NearestSplitKey for a full key. Returns "" if the rows cannot be read.
  std::string RoundSplitKey(const std::string& key) const;

  // Admits a request whose range, generation and bounds were checked. Writes are proposed, and
  // reads wait in the reader. Refusals are added to `answers`.
  void Submit(const ClockReading& now, Request request, std::vector<Answer>* answers);
  // Goes on with the requests that need not wait for locks any longer.
  void TendLocks(const ClockReading& now, std::vector<Answer>* answers);
  // Gives the early answers and those to freezes, and abandons the proposals that are still open
  // `timeout` after the leadership ended.
  void TendProposals(const ClockReading& now, consensus::Duration timeout,
                     std::vector<Answer>* answers);
  // Returns when TendLocks or TendProposals next has work, or Instant::max().
  consensus::Instant WaiterDeadline(consensus::Duration timeout) const;
  // Call this after the batch is written.
  void OnCommitted();

  // The parts of the store keep these fields here, to save a lookup for each replica.
  bool awake = false;                                        // ReplicaTable has queued the replica.
  bool dirty = false;                                        // LogTruncator has queued the replica.
  consensus::Instant scheduled = consensus::Instant::max();  // See ReplicaTimers.
  StoreId reported_leader;          // GroupRunner told the observer of this leader last.
  uint64_t installed_snapshot = 0;  // The id of the snapshot that made the replica, or 0.
  consensus::Index made_at;         // A snapshot or a split made it there. See IncomingSnapshots.

 private:
  // Returns why the replica can do nothing with the request.
  std::optional<Response> Screen(const ClockReading& now, const Request& request) const;
  // See LockQueue::Proceed.
  std::optional<consensus::LogPosition> Proceed(const ClockReading& now, PendingRequest pending,
                                                std::vector<Answer>* answers);
  void QueryBindingIfDue(const ClockReading& now);
  // Refuses the callers whose requests are not in the log.
  void RefuseWaiting(const Response& refusal, std::vector<Answer>* answers);

  ReplicaState state_;
  LockWaits locks_{&state_};
  FreezeWaits freezes_{&state_};
  Proposals proposals_{&state_, &locks_, &freezes_};
  ReplicaProposer proposer_{&state_, &proposals_};
  ReplicaApplier applier_{&state_, &proposals_, &locks_};
  ReplicaReader reader_{&state_, &proposer_, &locks_};
  consensus::Instant next_query_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_REPLICA_H_
