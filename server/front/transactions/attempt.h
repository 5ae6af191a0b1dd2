// Tries once to run one branch of a transaction: by votes and locks, or by reads alone.
//
// The functions are not responsible for choosing the branch or for trying again (job.h). Their
// callbacks are called from Dispatcher::Run. They are not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_ATTEMPT_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_ATTEMPT_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "kv/format/command.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/transactions/attempt_numbers.h"
#include "server/front/transactions/plan.h"
#include "server/front/transactions/resolver.h"

namespace rasputin::server {

// All pointers outlive the attempts.
struct AttemptContext {
  StorePort* store = nullptr;
  Dispatcher* dispatcher = nullptr;
  Resolver* resolver = nullptr;
  AttemptNumbers* numbers = nullptr;
  TransactionCounters* counters = nullptr;
};

struct AttemptResult {
  // If ranges answer differently, the highest kind counts.
  enum class Kind : uint8_t {
    kDone = 1,  // The branch has run, and `votes` is what it saw.
    kCannotAdd = 2,
    kStale = 3,        // A route or the attempt's numbers were out of date.
    kConflict = 4,     // Other transactions were in the way.
    kUnavailable = 5,  // `failure` may pass.
    kTooLarge = 6,
    kGuardFailed = 7,
    kComparisonFailed = 8,  // `votes` says which, and at which version.
    kRefused = 9,           // `failure` is final.
    kAnswered = 10,         // The request has ended with the outcome in `votes`.
  };

  Kind kind = Kind::kDone;
  storage::v1::TxnVotes votes;
  std::optional<RangeAnswer> failure;
  bool maybe_committed = false;
  storage::v1::TxnAttempt aborted;  // This is set if the attempt took numbers and can never commit.
  std::string contested;            // With kConflict, the first key of a part that voted no.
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

using AttemptDone =
    std::function<void(const ClockReading& now, const Plan& plan, AttemptResult result)>;

// Collects the votes until `deadline`. It calls `done` as soon as the result is certain, and
// `cleaned` when the locks are gone or left to others. If `done` has reported a commit, `releasing`
// may come between them: the home is resolved, and the other resolves leave in this same call of
// Dispatcher::Run.
void CommitByVotes(const ClockReading& now, const AttemptContext* context, Plan plan,
                   VoteOrder order, Instant deadline, AttemptDone done,
                   std::function<void()> releasing, std::function<void()> cleaned);

// Runs a branch without writes and without locks [T-16]. With `once`, each range is read only once.
// A failed comparison is then as certain as ever, but kDone is only a hint.
void ReadWithoutLocks(const ClockReading& now, const AttemptContext* context, Plan plan, bool once,
                      Instant deadline, AttemptDone done);

// Returns a repeatable call to the range that holds the extent.
RangeCall CallTo(const KeyExtent& extent, kv::Operation operation, std::string body,
                 Instant deadline);
// Returns true if the call was refused because the extent lies in several ranges.
bool IsDivided(const KeyExtent& extent, const RangeAnswer& answer);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_ATTEMPT_H_
