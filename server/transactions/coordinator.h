// Carries out transactions: as one command if their keys lie in one range, and else by votes.
//
// README.md has the protocol. The class is not responsible for names of collections, the limits of
// requests or the cluster version (server/calls/txn_calls.h), nor for the attempts of other nodes
// (finisher.h). It is not thread-safe.

#ifndef RASPUTIN_SERVER_TRANSACTIONS_COORDINATOR_H_
#define RASPUTIN_SERVER_TRANSACTIONS_COORDINATOR_H_

#include <functional>
#include <memory>
#include <optional>

#include "absl/strings/cord.h"
#include "kv/format/command.h"
#include "server/directory/meta_client.h"
#include "server/routing/dispatcher.h"

namespace rasputin::storage::v1 {
class Transaction;
}  // namespace rasputin::storage::v1

namespace rasputin::server {

class Resolver;

struct CommitCall {
  // It has at least one key, and each branch writes a key at most once.
  std::shared_ptr<const storage::v1::Transaction> transaction;
  std::optional<kv::RequestId> id;  // The client id is already masked.
  Instant deadline;
  // No further attempt begins once this returns false. It may be null.
  std::function<bool()> is_wanted;
};

class Coordinator {
 public:
  // All pointers must outlive the coordinator.
  Coordinator(const FrontOptions* options, StorePort* store, MetaClient* meta,
              Dispatcher* dispatcher, const client::Router* router, Resolver* resolver,
              FrontCounters* counters);
  ~Coordinator();

  // Calls `done` exactly once and by the deadline, perhaps before it returns. With kOk the body is
  // a txn.v1.CommitResponse. Locks are cleaned up afterwards.
  void Commit(const ClockReading& now, CommitCall call, Dispatcher::Done done);
  // Answers ForwardKind::kAttemptStatus.
  range::Response DescribeAttempt(const absl::Cord& attempt) const;

  // Continues the transactions whose wait for others has ended. Returns true if there were any.
  bool Run(const ClockReading& now);
  Instant NextDeadline() const;

 private:
  struct Parts;

  const std::unique_ptr<Parts> parts_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TRANSACTIONS_COORDINATOR_H_
