// Serves TxnService.AwaitTurn, and ends turns [T-67].
//
// It only finds the store that keeps the queue (server/front/transactions/turn_queues.h). The class
// is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_TURN_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_TURN_CALLS_H_

#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "server/front/calls/items.h"
#include "server/front/directory/cluster_version.h"

namespace rasputin::server {

class TurnCalls {
 public:
  // Both must outlive the object.
  TurnCalls(Items* items, const ClusterVersion* version) : items_(items), version_(version) {}

  // Returns CommitResponse.queue for a user's key. It is empty while older nodes may take part.
  std::string QueueOf(const std::string& collection, absl::string_view key) const;
  void Await(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  // Takes CommitRequest.turn, and ignores one that is malformed or has ended. `lost_key` is the
  // full key for which the transaction has lost a race again, or empty.
  void End(const ClockReading& now, const std::string& turn, const std::string& lost_key);

 private:
  bool HasTurns() const;
  StoreId KeeperOf(const std::string& full_key) const;

  Items* const items_;
  const ClusterVersion* const version_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_TURN_CALLS_H_
