// Offers queues, serves TxnService.AwaitTurn, and ends tickets [T-67] [T-71].
//
// What a transaction has lost so far travels with the client, in its queue and its ticket. The
// class only finds the stores that keep queues and reservations
// (server/front/transactions/ticket_queues.h). It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TICKET_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TICKET_CALLS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "rasputin/storage/v1/txn.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class TicketCalls : public FrontPart {
 public:
  using TxnTurn = storage::v1::TxnTurn;

  TicketCalls(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
              api::Router* router, Dispatcher* dispatcher, CallTable* calls)
      : FrontPart(parts),
        options_(options),
        self_(self),
        store_(store),
        router_(router),
        dispatcher_(dispatcher),
        calls_(calls) {}

  Task<CallResult> AwaitTurn(OpenCall call, txn::v1::AwaitTurnRequest request);

  // Decodes CommitRequest.turn, and notes how long its attempt has taken so far. One that is
  // malformed counts as none. Only a task may call this.
  TxnTurn Receive(const std::string& ticket) const;
  // Sets `queue` and `too_slow` for a transaction that has lost the user's key or the interval in
  // `lost`, with the ticket `last`. It is `shared` unless the transaction is known to write it.
  // Only a task may call this.
  void Offer(TxnTurn lost, const TxnTurn& last, txn::v1::CommitResponse* response) const;
  // It does nothing if the ticket has ended.
  void End(const TxnTurn& ticket);

 private:
  // A request to reserve keys, with the store that leads them.
  struct Wish {
    StoreId store;
    TxnTurn keys;
  };

  uint64_t NowMs() const { return store_->ClockVersion(now()) >> 16; }
  std::string FullKeyOf(const TxnTurn& named) const;
  StoreId KeeperOf(const std::string& full_key) const;
  std::vector<Wish> WishesOf(const TxnTurn& ticket) const;

  // Waits in the queue. If the client has gone by then, the ticket ends at once.
  Task<CallResult> TakeTicket(CallId id, TxnTurn ticket, Instant until, Instant deadline);
  // Returns false if the keys of the ticket are not to be had until then.
  Task<bool> Reserve(const TxnTurn* ticket, Instant until);
  Task<> Send(StoreId store, TxnTurn end);

  const FrontOptions* const options_;
  const StoreId self_;
  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  CallTable* const calls_;
  uint64_t last_number_ = options_->seed ^ (self_.value() << 48);
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_TICKET_CALLS_H_
