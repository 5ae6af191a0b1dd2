// See ticket_queues.h.

#include "server/front/transactions/ticket_queues.h"

#include <glog/logging.h>

#include <algorithm>

namespace rasputin::server {
namespace {

constexpr Duration kTicketDuration = std::chrono::seconds(1);
constexpr uint64_t kTicketAgeMsMax = 3'600'000;
// Beyond these limits, clients back off instead.
constexpr size_t kTicketQueuesMax = 4096;
constexpr size_t kTicketWaitersMax = 65'536;

}  // namespace

void TicketQueues::Submit(const ClockReading& now, const absl::Cord& body,
                          range::Completion* completion) {
  using std::chrono::milliseconds;
  storage::v1::TxnTurn request;
  if (!request.ParseFromString(std::string(body))) {
    return completion->Done(
        range::Refuse(range::Outcome::kInvalidArgument, "the turn is malformed"));
  }
  if (request.number() != 0) return completion->Done(Change(now, request));
  if (by_waiter_.size() >= kTicketWaitersMax ||
      (queues_.size() >= kTicketQueuesMax && queues_.count(request.key()) == 0)) {
    return completion->Done(range::Refuse(
        range::Outcome::kOverloaded,
        "too many transactions await their turns: run this one again without a turn"));
  }
  const auto [queue, is_new] = queues_.try_emplace(request.key());
  const Place place(now.boot - milliseconds(std::min(request.waited_ms(), kTicketAgeMsMax)),
                    ++arrivals_);
  // A ticket that reserves may first have to wait for its keys.
  const Duration lasts = request.reserves()
                             ? kWaitMax + KeyReservations::DurationFor(request.ran_ms())
                             : kTicketDuration;
  queue->second.waiters.emplace(place, Waiter{completion, lasts});
  by_waiter_.emplace(place, queue);
  if (is_new) return PassOn(now, queue);
  const milliseconds wait(std::min<uint64_t>(request.wait_ms(), kWaitMax.count()));
  tasks_.Spawn(GiveUpAt(now.boot + wait, place));
}

uint64_t TicketQueues::NewNumber() { return (last_number_ += 2) | 1; }

void TicketQueues::PassOn(const ClockReading& now, Queues::iterator queue) {
  auto& [ticket, waiters] = queue->second;
  by_ticket_.erase(ticket);
  if (waiters.empty()) {
    queues_.erase(queue);
    return;
  }
  const auto oldest = waiters.extract(waiters.begin());
  by_waiter_.erase(oldest.key());
  ticket = NewNumber();
  by_ticket_.emplace(ticket, queue);
  CHECK_EQ(by_ticket_.size(), queues_.size()) << "[T-67] each queue has one turn";
  tasks_.Spawn(EndAt(now.boot + oldest.mapped().ticket_duration, ticket));
  storage::v1::TxnTurn given;
  given.set_store(self_.value());
  given.set_number(ticket);
  range::Response response;
  response.body = given.SerializeAsString();
  oldest.mapped().completion->Done(std::move(response));
}

range::Response TicketQueues::Change(const ClockReading& now, const storage::v1::TxnTurn& request) {
  range::Response response;
  if (request.reserves() && !request.key().empty()) {
    response.retry_after = reservations_.Reserve(now.boot, request).value_or(Duration());
    return response;
  }
  reservations_.Release(now.boot, request.number());
  if (!request.reserves()) End(now, request.number());
  return response;
}

void TicketQueues::End(const ClockReading& now, uint64_t ticket) {
  if (const auto found = by_ticket_.find(ticket); found != by_ticket_.end())
    PassOn(now, found->second);
}

Task<> TicketQueues::EndAt(Instant at, uint64_t ticket) {
  co_await SleepUntil(at);
  End(now(), ticket);
}

Task<> TicketQueues::GiveUpAt(Instant at, Place place) {
  co_await SleepUntil(at);
  const auto waiter = by_waiter_.extract(place);
  if (!waiter.empty()) waiter.mapped()->second.waiters.extract(place).mapped().completion->Done({});
}

}  // namespace rasputin::server
