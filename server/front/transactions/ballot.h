// A job's request for an attempt by votes, and what it gets back.
//
// The job and the queue (commit_queue.h) share a ballot, because either may end first. These are
// plain values.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_BALLOT_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_BALLOT_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/container/inlined_vector.h"
#include "server/front/tasks/waits.h"
#include "server/front/transactions/attempt.h"
#include "server/front/transactions/commit_call.h"
#include "server/front/transactions/commit_gate.h"
#include "server/front/transactions/plan.h"

namespace rasputin::server {

// What a job has learnt from its attempts so far. It decides the order of the next one [T-15].
struct Contention {
  uint64_t rank = 0;
  uint32_t conflicts = 0;
  Duration vote_time{};            // The last attempt that awaited no locks took this long.
  bool lost_in_key_order = false;  // An attempt in key order has ended with a conflict.
  bool reads_much = false;         // A range's share of the answer was too small.
  std::string contested;           // See AttemptResult.
};

struct Voted {
  enum class Next : uint8_t {
    kJudge = 1,   // `plan` could not be made, or has had `result`.
    kAnswer = 2,  // The transaction is committed with `answer`.
    kAgain = 3,   // The group was not tried, or another member has made it fail for good.
    kAlone = 4,   // The transaction needs an attempt of its own.
    kDoubt = 5,   // No attempt was made, because a comparison would fail after an earlier commit.
  };

  Next next = Next::kJudge;
  std::string answer;
  std::shared_ptr<const Plan> plan;  // It may be that of a group.
  AttemptResult result;
  VoteOrder::Kind order = VoteOrder::Kind::kAtOnce;
  Duration took{};
};

using RangeIds = absl::InlinedVector<uint64_t, 4>;

struct Ballot {
  Ballot(Scheduler* scheduler, const CommitCall& wanted) : call(wanted), voted(scheduler) {}

  CommitCall call;
  Branch branch;
  std::shared_ptr<CommitGate::Pass> pass;
  Instant until;  // The attempt must be decided by then.
  Contention contention;
  // Only ballots of one lane wait for each other. A range that does not vote has its id as a lane.
  uint64_t lane = 0;
  bool goes_alone = false;
  bool may_doubt = true;
  bool passes_reservations = false;  // It has been deferred for long enough [T-71].

  const std::string* queued_for = nullptr;  // An earlier commit writes this key of `call`.
  bool is_voting = false;
  bool is_withdrawn = false;  // No further attempt begins for it.
  uint64_t committed_at = 0;
  Promise<Voted> voted;  // A ballot whose time runs out in the queue gets nothing.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_BALLOT_H_
