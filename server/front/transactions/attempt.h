// Tries once to commit a plan by votes and locks.
//
// An attempt is not responsible for choosing the branch or for trying again (job.h). Nothing here
// is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_ATTEMPT_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_ATTEMPT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/format/command.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/transactions/attempt_numbers.h"
#include "server/front/transactions/parallel_calls.h"
#include "server/front/transactions/plan.h"
#include "server/front/transactions/resolver.h"

namespace rasputin::server {

// A range's reason why a member cannot commit in its group [T-95].
struct Objection {
  storage::v1::TxnVotes votes;
  RangeId range;
};

struct AttemptResult {
  // If ranges answer differently, the highest kind counts.
  enum class Kind : uint8_t {
    kDone = 1,  // The branch has run, and `votes` is what it saw.
    kCannotAdd = 2,
    kStale = 3,        // A route or the attempt's numbers were out of date.
    kConflict = 4,     // Other transactions were in the way.
    kNoMemory = 5,     // The values that it has read were dropped [T-112].
    kUnavailable = 6,  // `failure` may pass.
    kTooLarge = 7,
    kGuardFailed = 8,
    kComparisonFailed = 9,  // `votes` says which, and at which version.
    kRefused = 10,          // `failure` is final.
    kAnswered = 11,         // The request has ended with the outcome in `votes`.
  };

  Kind kind = Kind::kDone;
  storage::v1::TxnVotes votes;
  std::optional<RangeAnswer> failure;
  bool maybe_committed = false;
  storage::v1::TxnAttempt aborted;  // This is set if the attempt took numbers and can never commit.
  std::string contested;            // With kConflict, the first key of a part that voted no.
  absl::Cord blocked;               // The body of a kLocked. In a group, any member may own it.
  RangeId range;                    // This range has given the result.
  uint64_t lane = 0;                // If this is not 0, the next attempt belongs there (ballot.h).
  // For a group, these members have keys in that range. The objections are those of all ranges.
  std::vector<uint32_t> members;
  std::vector<Objection> objections;
};

// Says how an attempt asks its ranges for their votes [T-15].
struct VoteOrder {
  enum class Kind : uint8_t {
    kAtOnce = 1,  // A lock in the way means no.
    kByKey = 2,   // One range after the other is asked, and locks are awaited.
    kByRank = 3,  // All are asked at once, and locks are awaited except those of lower ranks.
  };

  Kind kind = Kind::kAtOnce;
  // The other fields are for kByRank.
  uint64_t rank = 0;
  std::string contested;    // The part that begins with this key is asked first, and alone.
  bool reads_much = false;  // Each range may use all that is left of the answer's size.
};

// Lets the owner of an attempt follow the answers of the ranges.
struct AnswerWatch {
  // It sees each answer first, with the time since the request was sent.
  std::function<void(const Plan::Part& part, const RangeAnswer& answer, Duration took)> on_answer;
  // It returns whether this many further bytes of values may be held.
  std::function<bool(uint64_t bytes)> may_keep;
};

// Runs a branch by two-phase commit. Its task takes the three public steps in their order, and must
// not be cancelled, because the locks would be left to a lock resolver.
class VotedAttempt {
 public:
  VotedAttempt(StorePort* store, FrontCounters* counters, Scheduler* scheduler,
               Dispatcher* dispatcher, Resolver* resolver, AttemptNumbers* numbers, VoteOrder order)
      : store_(store),
        counters_(counters),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        resolver_(resolver),
        numbers_(numbers),
        order_(std::move(order)) {}

  // Collects the votes until `deadline`, and returns as soon as the result is certain. The plan and
  // the watch are not needed afterwards.
  Task<AttemptResult> Decide(Plan* plan, const AnswerWatch* watch, Instant deadline);
  // Returns true if the attempt has committed, and its primary knows that now.
  Task<bool> CommitAtPrimary();
  // Ends when the locks are gone or left to others. Its resolves leave before it first waits.
  Task<> CleanUp();

 private:
  // Gives the attempt its numbers, and puts the part first that is to be asked first.
  void Begin();
  bool MayPrepareNext() const;
  void PrepareNext(Instant deadline);
  void CountVotes(const Plan::Part& part, RangeAnswer answer);
  void NoteLocks(const Plan::Part& part, const storage::v1::TxnVotes& votes);
  // Takes note of what has become of an attempt that its coordinator could not commit.
  void NoteOutcome(const storage::v1::TxnOutcome& stands);

  StorePort* const store_;
  FrontCounters* const counters_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  Resolver* const resolver_;
  AttemptNumbers* const numbers_;
  const VoteOrder order_;
  Plan* plan_ = nullptr;  // These two are valid during Decide.
  const AnswerWatch* watch_ = nullptr;
  storage::v1::TxnAttempt attempt_;
  ParallelCalls<std::pair<const Plan::Part*, Instant>> prepares_{scheduler_, dispatcher_};
  bool first_goes_alone_ = false;
  size_t sent_ = 0;   // This many parts have been asked.
  size_t reads_ = 0;  // This many parts with gets are under way.
  uint64_t get_bytes_ = 0;
  AttemptResult result_;
  std::vector<Objection> objections_;
  bool has_no_ = false;           // The attempt can never commit.
  std::vector<LockSite> locked_;  // The participants that have voted yes, or may have.
  std::optional<storage::v1::TxnResolve> commit_;  // This is set if all have voted yes.
  Resolver::Ruling ruling_;
};

// Says what one range's answer to a prepare or a read means.
AttemptResult InterpretAnswer(const Plan::Part& part, RangeAnswer answer);
// Joins the result of one more range.
void CombineResults(AttemptResult one, AttemptResult* all);

// Returns a repeatable call to the range that holds the extent.
RangeCall CallTo(const KeyExtent& extent, kv::Operation operation, std::string body,
                 Instant deadline);
// Returns a prepare or a read of the part. It ends soon if the range has no leader [T-110].
RangeCall CallFor(const Plan::Part& part, kv::Operation operation, Instant now, Instant deadline);
// Returns true if the call was refused because the extent lies in several ranges.
bool IsDivided(const KeyExtent& extent, const RangeAnswer& answer);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_ATTEMPT_H_
