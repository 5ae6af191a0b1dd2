// Serves TxnService.AwaitTurn, and ends turns [T-67].
//
// It only finds the store that keeps the queue (server/front/transactions/turn_queues.h). The class
// is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TURN_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TURN_CALLS_H_

#include <string>

#include "absl/strings/string_view.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class TurnCalls : public FrontPart {
 public:
  using FrontPart::FrontPart;

  Task<CallResult> AwaitTurn(OpenCall call, txn::v1::AwaitTurnRequest request);

  // Returns CommitResponse.queue for a user's key. It is empty while older nodes may take part.
  std::string QueueOf(const std::string& collection, absl::string_view key) const;
  // Takes CommitRequest.turn, and ignores one that is malformed or has ended. `lost_key` is the
  // full key for which the transaction has lost a race again, or empty.
  void End(const std::string& turn, const std::string& lost_key);

 private:
  bool HasTurns() const;
  StoreId KeeperOf(const std::string& full_key) const;
  // Waits in the queue. If the client has gone by then, the turn ends at once.
  Task<CallResult> TakeTurn(CallId id, storage::v1::TxnTurn queue, Instant deadline);
  Task<> SendEnd(storage::v1::TxnTurn turn);
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TURN_CALLS_H_
