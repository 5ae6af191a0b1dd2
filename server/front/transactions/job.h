// Takes one transaction over several ranges from its first attempt to its answer.
//
// A job chooses the branch and the kind of each attempt (attempt.h), and runs one attempt at a
// time. An error says "not executed" only if that is certain for all its attempts. The class
// is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_JOB_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_JOB_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>

#include "server/front/routing/front_part.h"
#include "server/front/tasks/waits.h"
#include "server/front/transactions/attempt.h"
#include "server/front/transactions/commit_call.h"
#include "server/front/transactions/key_queue.h"
#include "server/front/transactions/plan.h"

namespace rasputin::server {

// Corrects an error that says "not executed" for a request that may have been executed before.
void AdmitUnknown(RangeAnswer* answer);

class Job : public FrontContext {
 public:
  // What the jobs of a node share. All of it outlives them.
  struct Shared {
    Resolver* resolver = nullptr;
    AttemptNumbers* numbers = nullptr;
    KeyQueue* queue = nullptr;
  };

  // `maybe_executed` says that the transaction was sent as one command, with an unknown outcome.
  // Only a task may construct a job.
  Job(const FrontContext& context, Shared shared, uint64_t ticket, CommitCall call,
      bool maybe_executed);

  // Returns the answer by the deadline. Attempts may still be running then.
  Task<RangeAnswer> Run();
  // Follows Run. It waits until all attempts are cleaned up, and gives up the keys.
  Task<> CleanUp();
  // No further attempt begins after this.
  void Abandon() { abandoned_ = true; }

  // Counts the job if it is held up. The dispatcher counts the waits of its present attempt.
  void CountWait(const ClockReading& now, WaitTally* tally) const;

 private:
  enum class Retry : uint8_t { kAtOnce = 1, kAfterPause = 2, kAfterQueue = 3 };
  // The answer of a branch that wrote nothing. The home must make it final first [T-17]. Empty
  // answers mean that a guard has failed.
  struct Conclusion {
    std::string answer;
    std::string remembered;
  };
  using Next = std::variant<Retry, Conclusion, RangeAnswer>;

  Task<RangeAnswer> TryUntilAnswer();
  // Makes the next attempt, or does what must precede it.
  Task<Next> TryOnce();
  Task<Next> FindRoute(std::string key);
  // Returns false if the job has to wait for other jobs.
  bool TakeKeys();
  Instant AttemptDeadline() const;
  Task<Next> Read(Plan plan);
  VoteOrder OrderFor(const Plan& plan) const;
  Task<Next> Vote(std::shared_ptr<Plan> plan);
  // Runs an attempt to its end, which comes after its result.
  Task<> RunAttempt(std::shared_ptr<Plan> plan, VoteOrder order, Promise<AttemptResult> decided);

  Next Judge(const Plan& plan, AttemptResult result);
  Next JudgeDone(const Plan& plan, const storage::v1::TxnVotes& seen);
  Next JudgeFailedComparison(const Plan& plan, const storage::v1::TxnVotes& votes);
  void NoteFailure(RangeAnswer failure);
  RangeAnswer LastFailure() const;
  Task<RangeAnswer> Conclude(Conclusion conclusion);
  void LeaveQueue();

  Resolver* const resolver_;
  AttemptNumbers* const numbers_;
  KeyQueue* const queue_;
  const uint64_t ticket_;
  const CommitCall call_;
  const Instant began_;
  const Instant attempts_until_;
  bool abandoned_ = false;
  bool answered_ = false;

  std::optional<storage::v1::TxnComparison> failed_;  // See Branch.
  bool guard_failed_ = false;  // It remains to show that this is the right branch.
  bool doubts_ = false;        // The comparisons are read before locks are taken again.
  bool reads_much_ = false;    // A range's share of the answer was too small.
  uint32_t conflicts_ = 0;
  uint32_t differing_reads_ = 0;
  uint32_t pauses_ = 0;

  const uint64_t rank_;             // All its attempts with a rank have this one [T-15].
  Duration vote_time_{};            // Its last attempt that awaited no locks took this long.
  bool lost_in_key_order_ = false;  // An attempt in key order has ended with a conflict.
  std::string contested_;           // See AttemptResult.

  Condition woken_{scheduler_};
  bool shuns_queue_;  // Other jobs must not wait for this one any more.
  uint32_t waits_ = 0;
  uint64_t committed_at_ = 0;  // This is set once an attempt has written the chosen branch.

  bool maybe_executed_;
  bool undecided_ = false;  // An attempt that writes is running.
  storage::v1::TxnAttempt aborted_;
  std::optional<RangeAnswer> failure_;

  TaskGroup attempts_{scheduler_};  // An attempt by votes runs here until it is cleaned up.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_JOB_H_
