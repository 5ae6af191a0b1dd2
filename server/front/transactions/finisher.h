// Completes attempts whose coordinator has died or given up [T-13].
//
// The local store reports locks that stay too long in the ranges that it leads, and reports them
// again while they stay. So the finisher simply drops an attempt when a step fails. Any number of
// nodes may finish one attempt at once. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_FINISHER_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_FINISHER_H_

#include <map>
#include <vector>

#include "kv/locks/lock_table.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/transactions/resolver.h"

namespace rasputin::server {

class Finisher {
 public:
  // All pointers must outlive the finisher.
  Finisher(const FrontOptions* options, StorePort* store, Dispatcher* dispatcher,
           Resolver* resolver, FrontCounters* counters)
      : options_(options),
        store_(store),
        dispatcher_(dispatcher),
        resolver_(resolver),
        counters_(&counters->transactions) {}

  // Takes up the locks that the store reports. Returns true if there were any.
  bool Run(const ClockReading& now);
  Instant NextDeadline() const { return store_->StaleLocksDue(); }

 private:
  struct Task {
    storage::v1::TxnResolve resolve;    // It names the attempt and its home.
    std::map<RangeId, LockSite> found;  // One lock of each range that has reported the attempt.
  };

  void TakeUp(const ClockReading& now, const range::StaleLock& stale);
  void AskCoordinator(const ClockReading& now, Task* task);
  void CheckHome(const ClockReading& now, Task* task);
  void CheckAll(const ClockReading& now, Task* task, const storage::v1::TxnOutline& outline);
  void Resolve(const ClockReading& now, Task* task, const storage::v1::TxnOutline& outline);
  void Drop(Task* task);

  const FrontOptions* const options_;
  StorePort* const store_;
  Dispatcher* const dispatcher_;
  Resolver* const resolver_;
  TransactionCounters* const counters_;
  std::map<kv::AttemptId, Task> tasks_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_FINISHER_H_
