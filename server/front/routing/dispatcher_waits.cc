// Tells operators what the dispatcher's calls wait for; see dispatcher.h.

#include <chrono>

#include "client/route/full_key.h"
#include "server/front/ports/wait_tally.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/dispatcher_internal.h"

namespace rasputin::server {
namespace {

// A younger call is merely under way.
constexpr Duration kNoticeableWait = std::chrono::milliseconds(100);

admin::v1::Waiter WaiterOf(kv::Operation operation) {
  switch (operation) {
    case kv::Operation::kChanges:
      return admin::v1::WAITER_SUBSCRIPTION;
    case kv::Operation::kWatch:
    case kv::Operation::kKeyspaceChanges:
      return admin::v1::WAITER_WATCH;
    case kv::Operation::kTxnRead:
    case kv::Operation::kCommit:
    case kv::Operation::kPrepare:
    case kv::Operation::kCheck:
    case kv::Operation::kResolve:
    case kv::Operation::kEnd:
      return admin::v1::WAITER_TRANSACTION;
    default:
      return admin::v1::WAITER_REQUEST;
  }
}

const char* ObstacleOf(range::Outcome last_failure) {
  switch (last_failure) {
    case range::Outcome::kLocked:
      return "the lock of another transaction";
    case range::Outcome::kOverloaded:
      return "room at a store that is overloaded or has a full disk";
    case range::Outcome::kDeadlineExceeded:
      return "its turn at a busy keyspace";
    case range::Outcome::kClocksDiffer:
      return "the clock of the leader to catch up";
    case range::Outcome::kRangeMismatch:
      return "the end of a split or merge";
    default:
      return "a leader of the range";
  }
}

}  // namespace

void Dispatcher::CountWaits(const ClockReading& now, WaitTally* tally) const {
  size_t examined = 0;
  for (const auto& [at, id] : due_) {
    if (++examined > WaitTally::kExaminedMax) break;
    const auto found = pending_calls_.find(id);
    if (found == pending_calls_.end()) continue;
    const PendingCall& pending = *found->second;
    const RangeCall& call = pending.call;
    const Duration waited = now.boot - pending.began;
    if (call.kind != ForwardKind::kRange || waited < kNoticeableWait) continue;
    const admin::v1::Waiter waiter = WaiterOf(call.operation);
    const bool sent = pending.state == PendingCall::State::kSent;
    // A leader keeps the requests of streams on purpose, until it has news.
    if (sent && (waiter == admin::v1::WAITER_SUBSCRIPTION || waiter == admin::v1::WAITER_WATCH)) {
      continue;
    }
    const char* waits_for = "the answer of the range";
    if (pending.state == PendingCall::State::kLookingUp) {
      waits_for = "the directory to name a range";
    } else if (pending.last_failure.has_value()) {
      waits_for = ObstacleOf(pending.last_failure->outcome);
    }
    tally->Add(
        {waiter, waits_for, client::CollectionOf(call.first_key), call.range.value(), waited});
  }
}

}  // namespace rasputin::server
