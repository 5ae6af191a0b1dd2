// Takes one transaction over several ranges from its first attempt to its answer.
//
// A job chooses the branch and the kind of each attempt (attempt.h), and runs one attempt at a
// time. It answers exactly once. An error says "not executed" only if that is certain for all its
// attempts. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_JOB_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_JOB_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "kv/format/command.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/transactions/attempt.h"
#include "server/front/transactions/commit_call.h"
#include "server/front/transactions/key_queue.h"
#include "server/front/transactions/plan.h"

namespace rasputin::server {

// All pointers outlive the jobs.
struct JobContext : AttemptContext {
  const TransactionOptions* options = nullptr;
  MetaClient* meta = nullptr;
  const ClusterVersion* cluster_version = nullptr;
  const client::Router* router = nullptr;
  KeyQueue* queue = nullptr;
  // This is called when a job has answered and cleaned up.
  std::function<void(uint64_t ticket)> on_end;
};

// Corrects an error that says "not executed" for a request that may have been executed before.
void AdmitUnknown(RangeAnswer* answer);

class Job : public std::enable_shared_from_this<Job> {
 public:
  // `maybe_executed` says that the transaction was sent as one command, with an unknown outcome.
  Job(const JobContext* context, uint64_t ticket, CommitCall call, bool maybe_executed,
      Dispatcher::Done done);

  void Start(const ClockReading& now);
  // Continues after a wait in the KeyQueue.
  void Wake(const ClockReading& now, bool has_keys);
  // Answers with the last failure, unless the job has answered. A running attempt still cleans up.
  void GiveUp(const ClockReading& now);

  Instant deadline() const { return call_.deadline; }
  // Counts the job if it is held up. The dispatcher counts the waits of its present attempt.
  void CountWait(const ClockReading& now, WaitTally* tally) const;

 private:
  // Begins the next attempt, or what must precede it.
  void Next(const ClockReading& now);
  void NextAfterPause(const ClockReading& now);
  void OnUnready(const ClockReading& now, const Plan& plan);
  // Returns false if the job has to wait for other jobs.
  bool TakeKeys();
  void Read(const ClockReading& now, Plan plan);
  VoteOrder OrderFor(const Plan& plan) const;
  void Vote(const ClockReading& now, Plan plan);

  void OnResult(const ClockReading& now, const Plan& plan, AttemptResult result);
  void OnDone(const ClockReading& now, const Plan& plan, const storage::v1::TxnVotes& seen);
  void OnComparisonFailed(const ClockReading& now, const Plan& plan,
                          const storage::v1::TxnVotes& votes);
  void NoteFailure(RangeAnswer failure);
  // Answers for a branch that wrote nothing, after the home has made that final [T-17]. Empty
  // answers mean that a guard has failed.
  void Conclude(const ClockReading& now, std::string answer, std::string remembered);
  void Answer(const ClockReading& now, RangeAnswer answer);
  // Passes the keys on while the last resolves are under way, unless others want them too.
  void ReleaseEarly();
  void LeaveQueue();
  // Gives up the keys and ends the job, as far as they are not needed any more.
  void Release();

  const JobContext& context_;
  const uint64_t ticket_;
  const CommitCall call_;
  Dispatcher::Done done_;  // This is null once the job has answered.
  Instant began_;
  Instant attempts_until_;

  std::optional<storage::v1::TxnComparison> failed_;  // See Branch.
  bool guard_failed_ = false;  // It remains to show that this is the right branch.
  bool doubts_ = false;        // The comparisons are read before locks are taken again.
  bool reads_much_ = false;    // A range's share of the answer was too small.
  uint32_t conflicts_ = 0;
  uint32_t differing_reads_ = 0;
  uint32_t pauses_ = 0;

  uint64_t rank_ = 0;               // All its attempts with a rank have this one [T-15].
  Duration vote_time_{};            // Its last attempt that awaited no locks took this long.
  bool lost_in_key_order_ = false;  // An attempt in key order has ended with a conflict.
  std::string contested_;           // See AttemptResult.

  bool has_keys_ = false;
  bool shuns_queue_;  // Other jobs must not wait for this one any more.
  uint32_t waits_ = 0;
  uint32_t unclean_attempts_ = 0;
  uint64_t committed_at_ = 0;  // This is set once an attempt has written the chosen branch.

  bool maybe_executed_;
  bool undecided_ = false;  // An attempt that writes is running.
  storage::v1::TxnAttempt aborted_;
  std::optional<RangeAnswer> failure_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_JOB_H_
