// Takes one transaction over several ranges from its first attempt to its answer.
//
// A job chooses the branch, reads it or asks the queue for votes (commit_queue.h), and has one
// attempt at a time. An error says "not executed" only if that is certain for all its attempts. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_JOB_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_JOB_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>

#include "server/front/directory/meta_client.h"
#include "server/front/tasks/waits.h"
#include "server/front/transactions/attempt.h"
#include "server/front/transactions/ballot.h"
#include "server/front/transactions/commit_call.h"
#include "server/front/transactions/commit_gate.h"
#include "server/front/transactions/commit_queue.h"
#include "server/front/transactions/plan.h"

namespace rasputin::server {

// Corrects an error that says "not executed" for a request that may have been executed before.
void AdmitUnknown(RangeAnswer* answer);

class Job {
 public:
  // `maybe_executed` says that the transaction was sent as one command, with an unknown outcome.
  // Only a task may construct a job.
  Job(const FrontOptions* options, StorePort* store, FrontCounters* counters, api::Router* router,
      Scheduler* scheduler, Dispatcher* dispatcher, MetaClient* meta, CommitGate* gate,
      CommitQueue* queue, uint64_t serial, CommitCall call, bool maybe_executed);
  Job(const Job&) = delete;
  // An attempt that has begun goes on.
  ~Job();

  // Returns the answer by the deadline.
  Task<RangeAnswer> Run();

  // Counts the job if it is held up. The dispatcher counts the waits of its present attempt.
  void CountWait(const ClockReading& now, WaitTally* tally) const;

 private:
  enum class Retry : uint8_t { kAtOnce = 1, kAfterPause = 2 };
  // The answer of a branch that wrote nothing. The primary must make it final first [T-17]. Empty
  // answers mean that a guard has failed.
  struct Conclusion {
    std::string answer;
    std::string remembered;
  };
  using Next = std::variant<Retry, Conclusion, RangeAnswer>;

  // Makes the next attempt, or does what must precede it.
  Task<Next> TryOnce();
  // Waits at the gate for `pass_`. Returns the answer if the job is not admitted.
  Task<std::optional<RangeAnswer>> AwaitAdmission(uint64_t value_bytes);
  // Deals with a plan that is not ready.
  Task<Next> Mend(const Plan* plan);
  Task<Next> Read(Plan plan);
  // Returns nothing if the time has run out.
  Task<std::optional<Voted>> AwaitVotes();
  void EnterQueue();
  // Says what the call waits for from now on, besides its requests to ranges.
  void Mark(range::Phase phase);
  // Ends such a wait.
  void MarkAttempts();

  Next JudgeVotes(Voted voted);
  Next Judge(const Plan& plan, AttemptResult result);
  Next JudgeDone(const Plan& plan, const storage::v1::TxnVotes& seen);
  Next JudgeFailedComparison(const Plan& plan, const storage::v1::TxnVotes& votes);
  void NoteFailure(RangeAnswer failure);
  // Keeps the body of a kLocked if it names a key of this transaction.
  void NoteBlocked(const absl::Cord& blocked);
  RangeAnswer LastFailure() const;
  Task<RangeAnswer> Conclude(Conclusion conclusion);

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  CommitGate* const gate_;
  CommitQueue* const queue_;
  const CommitCall call_;
  const Instant began_;
  const Instant attempts_until_;

  Branch branch_;
  bool guard_failed_ = false;  // It remains to show that this is the right branch.
  bool doubts_ = false;        // The comparisons are read before locks are taken again.
  uint32_t doubtful_waits_ = 0;
  uint32_t differing_reads_ = 0;
  uint32_t pauses_ = 0;

  std::shared_ptr<CommitGate::Pass> pass_;  // It is that of the present or the last attempt.
  bool is_at_gate_ = false;
  bool has_voted_ = false;  // The ranges have been asked for votes.

  std::shared_ptr<Ballot> ballot_;  // This is set while the job waits for votes.
  Contention contention_;
  uint64_t lane_ = 0;
  bool goes_alone_ = false;
  bool has_queued_ = false;
  Instant deferred_since_ = Instant::max();  // An attempt has first lacked a vote then.

  range::Phase marked_ = range::Phase::kOther;
  bool maybe_executed_;
  storage::v1::TxnAttempt aborted_;
  std::optional<RangeAnswer> failure_;
  absl::Cord blocked_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_JOB_H_
