// Carries out transactions: as one command if their keys lie in one range, and else as a Job.
//
// README.md has the protocol. The class is not responsible for names of collections, the limits of
// requests or the cluster version (server/front/calls/txn_calls.h), nor for the attempts of other
// nodes (finisher.h). It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_COORDINATOR_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_COORDINATOR_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/cord.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/transactions/attempt_numbers.h"
#include "server/front/transactions/commit_call.h"
#include "server/front/transactions/key_queue.h"

namespace rasputin::server {

class ClusterVersion;
class Job;
struct JobContext;
class Resolver;

class Coordinator {
 public:
  // All pointers must outlive the coordinator.
  Coordinator(const FrontOptions* options, StorePort* store, MetaClient* meta,
              Dispatcher* dispatcher, const client::Router* router, Resolver* resolver,
              const ClusterVersion* cluster_version, FrontCounters* counters);
  ~Coordinator();

  // Calls `done` exactly once and by the deadline, perhaps before it returns. With kOk the body is
  // a txn.v1.CommitResponse. Locks are cleaned up afterwards.
  void Commit(const ClockReading& now, CommitCall call, Dispatcher::Done done);
  // Answers ForwardKind::kAttemptStatus.
  range::Response DescribeAttempt(const absl::Cord& attempt) const;

  void CountWaits(const ClockReading& now, WaitTally* tally) const;

  // Continues the jobs whose wait or time has ended. Returns true if there were any.
  bool Run(const ClockReading& now);
  Instant NextDeadline() const;

 private:
  struct Running {
    std::shared_ptr<Job> job;
    uint64_t bytes = 0;
  };

  void StartJob(const ClockReading& now, CommitCall call, bool maybe_executed,
                Dispatcher::Done done);
  void OnEnd(uint64_t ticket);

  AttemptNumbers numbers_;
  KeyQueue queue_;
  const std::unique_ptr<JobContext> context_;
  uint64_t next_ticket_ = 1;
  std::map<uint64_t, Running> jobs_;  // By ticket.
  uint64_t bytes_ = 0;
  std::set<std::pair<Instant, uint64_t>> deadlines_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_COORDINATOR_H_
