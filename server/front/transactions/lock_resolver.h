// Completes attempts whose coordinator has died or given up [T-13].
//
// The local store reports locks that stay too long in the ranges that it leads, and reports them
// again while they stay. So the lock resolver simply drops an attempt when a step fails. Any number
// of nodes may finish one attempt at once. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_LOCK_RESOLVER_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_LOCK_RESOLVER_H_

#include <cstdint>
#include <map>

#include "kv/locks/lock_table.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/routing/front_part.h"
#include "server/front/transactions/resolver.h"

namespace rasputin::server {

class LockResolver : public FrontPart {
 public:
  LockResolver(PartList* parts, const FrontOptions* options, StorePort* store,
               FrontCounters* counters, Dispatcher* dispatcher, Resolver* resolver)
      : FrontPart(parts),
        options_(options),
        store_(store),
        counters_(counters),
        dispatcher_(dispatcher),
        resolver_(resolver) {}

  // Takes up the locks that the store reports. Returns true if there were any. The store announces
  // no change of their time, so the front end asks in each turn.
  bool Run(const ClockReading& now);
  Instant NextDeadline() const { return store_->StaleLocksDue(); }

 private:
  void TakeUp(const range::StaleLock& stale);
  // `resolve` names the attempt and its primary. `voted_at` is the version of the reported lock.
  Task<> Finish(storage::v1::TxnResolve resolve, uint64_t voted_at);
  Task<bool> IsLeftToCoordinator(storage::v1::TxnAttempt attempt, uint64_t voted_at);
  // Undoes the reported locks of an attempt whose primary has no row.
  Task<> UndoReported(storage::v1::TxnAttempt attempt);

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  Dispatcher* const dispatcher_;
  Resolver* const resolver_;
  // Each attempt that is being finished has one lock here for each range that has reported it.
  std::map<kv::AttemptId, std::map<RangeId, LockSite>> reported_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_LOCK_RESOLVER_H_
