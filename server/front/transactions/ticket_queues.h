// Lets the transactions that have lost a race for a key run again one after another [T-67].
//
// The queues live in the memory of the key's leader. They only save work, so it does no harm if
// they are lost or if two stores keep one. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_TICKET_QUEUES_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_TICKET_QUEUES_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/routing/front_options.h"
#include "server/front/routing/front_part.h"
#include "server/front/transactions/key_reservations.h"

namespace rasputin::server {

class TicketQueues : public FrontPart {
 public:
  // No request waits longer than this.
  static constexpr std::chrono::milliseconds kWaitMax{1500};

  TicketQueues(PartList* parts, const FrontOptions* options, StoreId self)
      : FrontPart(parts), options_(options), self_(self) {}

  // Serves ForwardKind::kTurn. It answers exactly once, during this call or later.
  void Submit(const ClockReading& now, const absl::Cord& body, range::Completion* completion);

  KeyReservations& reservations() { return reservations_; }

 private:
  using Place = std::pair<Instant, uint64_t>;  // It begins with the start of the transaction.
  struct Waiter {
    range::Completion* completion = nullptr;
    Duration ticket_duration{};
  };
  struct Queue {
    uint64_t ticket = 0;
    std::map<Place, Waiter> waiters;
  };
  using Queues = std::map<std::string, Queue>;  // They go by full keys.

  uint64_t NewNumber();
  // Ends the present ticket, and gives the next one or removes the queue.
  void PassOn(const ClockReading& now, Queues::iterator queue);
  // Reserves the keys of a request with a number, releases them, or ends that ticket.
  range::Response Change(const ClockReading& now, const storage::v1::TxnTurn& request);
  void End(const ClockReading& now, uint64_t ticket);
  // These two do nothing if the ticket or the wait is over by then.
  Task<> EndAt(Instant at, uint64_t ticket);
  Task<> GiveUpAt(Instant at, Place place);

  const FrontOptions* const options_;
  const StoreId self_;
  uint64_t last_number_ = options_->seed;
  Queues queues_;  // In each of them somebody has the ticket.
  std::map<uint64_t, Queues::iterator> by_ticket_;
  std::map<Place, Queues::iterator> by_waiter_;
  uint64_t arrivals_ = 0;
  KeyReservations reservations_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_TICKET_QUEUES_H_
