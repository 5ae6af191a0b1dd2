// Carries out transactions: as one command if their keys lie in one range, and else as a Job.
//
// README.md has the protocol. The class is not responsible for names of collections, the limits of
// requests or the cluster version (server/front/services/transactions/txn_calls.h), nor for the
// attempts of other nodes (lock_resolver.h). It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_COORDINATOR_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_COORDINATOR_H_

#include <cstdint>
#include <map>
#include <memory>

#include "absl/strings/cord.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/waits.h"
#include "server/front/transactions/attempt_numbers.h"
#include "server/front/transactions/commit_call.h"

namespace rasputin::server {

class CommitGate;
class CommitQueue;
class Job;
class Resolver;

class Coordinator : public FrontPart {
 public:
  Coordinator(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
              FrontCounters* counters, api::Router* router, Dispatcher* dispatcher,
              MetaClient* meta, Resolver* resolver);
  ~Coordinator() override;

  // Answers by the deadline. With kOk the body is a txn.v1.CommitResponse. Locks are cleaned up
  // afterwards. If the task is cancelled, no further attempt begins, but the running one is decided
  // and cleaned up.
  Task<RangeAnswer> Commit(CommitCall call);
  // Answers ForwardKind::kAttemptStatus.
  range::Response DescribeAttempt(const absl::Cord& attempt) const;

  void CountWaits(const ClockReading& now, WaitTally* tally) const override;

 private:
  Task<RangeAnswer> CommitAsJob(CommitCall call, bool maybe_executed);
  // Counts a transaction against the limits, until the last copy of the result is gone.
  std::shared_ptr<void> TakeShare(uint64_t bytes);

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  AttemptNumbers numbers_;
  const std::unique_ptr<CommitGate> gate_;
  const std::unique_ptr<CommitQueue> queue_;
  uint64_t next_job_ = 1;
  std::map<uint64_t, const Job*> jobs_;  // They go by serial number, until they are answered.
  uint64_t transactions_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_COORDINATOR_H_
