// See ticket_calls.h.

#include "server/front/services/transactions/ticket_calls.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/transactions/txn_request.h"
#include "server/front/tasks/waits.h"
#include "server/front/transactions/attempt.h"
#include "server/front/transactions/parallel_calls.h"
#include "server/front/transactions/ticket_queues.h"

namespace rasputin::server {
namespace {

using storage::v1::TxnTurn;

// A transaction gets its keys reserved once its failed attempts with a ticket add up to this time.
constexpr uint64_t kLostMsMax = 50;
// Each such attempt counts at least this much, even if the clocks of two nodes differ.
constexpr uint64_t kLostAttemptMsMin = 5;
// A ticket reserves at most this many keys or intervals, and an interval in as many ranges.
constexpr int kReservedMax = 16;
constexpr Duration kReservingTime = std::chrono::milliseconds(400);

RangeCall TicketCallTo(StoreId store, const TxnTurn& body, Instant deadline) {
  RangeCall call;
  call.kind = ForwardKind::kTurn;
  call.store = store;
  call.body = body.SerializeAsString();
  call.extra_wait = std::chrono::milliseconds(body.wait_ms());
  call.repeatable = true;
  call.deadline = deadline;
  return call;
}

// Returns the keys that a ticket names, beginning with its own.
std::vector<TxnTurn> KeysOf(const TxnTurn& ticket) {
  std::vector<TxnTurn> keys;
  if (ticket.key().empty() && !ticket.is_interval()) return keys;
  TxnTurn& own = keys.emplace_back();
  own.set_collection(ticket.collection());
  own.set_key(ticket.key());
  own.set_is_interval(ticket.is_interval());
  own.set_end(ticket.end());
  own.set_shared(ticket.shared());
  keys.insert(keys.end(), ticket.earlier().begin(),
              ticket.earlier().begin() + std::min(ticket.earlier_size(), kReservedMax - 1));
  return keys;
}

bool NameTheSame(const TxnTurn& a, const TxnTurn& b) {
  return a.collection() == b.collection() && a.key() == b.key() &&
         a.is_interval() == b.is_interval();
}

}  // namespace

TxnTurn TicketCalls::Receive(const std::string& ticket) const {
  TxnTurn decoded;
  if (!ticket.empty() && !decoded.ParseFromString(ticket)) decoded.Clear();
  if (decoded.given_at_ms() != 0)
    decoded.set_ran_ms(NowMs() - std::min(NowMs(), decoded.given_at_ms()));
  return decoded;
}

void TicketCalls::Offer(TxnTurn lost, const TxnTurn& last,
                        txn::v1::CommitResponse* response) const {
  const uint64_t ran_ms = last.ran_ms();
  if (last.given_at_ms() != 0 && ran_ms >= KeyReservations::kDurationMax.count()) {
    response->set_too_slow(absl::StrCat("a run of the transaction took ", ran_ms,
                                        " ms, and others changed what it had read; they "
                                        "wait for at most 2 s: do slow work outside of the "
                                        "transaction, or use the read-only mode"));
  } else if (last.given_at_ms() != 0) {
    lost.set_ran_ms(ran_ms);
    lost.set_lost_ms(std::min(last.lost_ms(), kLostMsMax) + std::max(ran_ms, kLostAttemptMsMin));
  }
  for (TxnTurn& earlier : KeysOf(last)) {
    if (NameTheSame(earlier, lost)) {
      // Only those who share a reservation can have written the key in spite of it.
      if (!earlier.shared() || last.reserves()) lost.set_shared(false);
    } else if (lost.earlier_size() + 1 < kReservedMax &&
               lost.ByteSizeLong() + earlier.ByteSizeLong() < kTicketBytesMax / 2) {
      *lost.add_earlier() = std::move(earlier);
    } else if (last.reserves()) {
      response->set_too_slow(
          absl::StrCat("the transaction reads more busy keys than the ", kReservedMax,
                       " that can be reserved for it: read fewer, add to counters without reading "
                       "them, or use the read-only mode"));
    }
  }
  if (lost.ByteSizeLong() <= kQueueBytesMax) response->set_queue(lost.SerializeAsString());
}

std::string TicketCalls::FullKeyOf(const TxnTurn& named) const {
  const type::v1::Collection* known = router_->FindCollection(named.collection());
  const bool has_keys = known != nullptr && known->type() == type::v1::COLLECTION_TYPE_KV;
  return api::FullKey(has_keys ? known->id() : 0, named.key());
}

StoreId TicketCalls::KeeperOf(const std::string& full_key) const {
  const range::RangeDescriptor* range = router_->Locate(full_key);
  const StoreId leader(range == nullptr ? 0 : router_->Leader(range->range_id()));
  return leader.IsSet() ? leader : self_;
}

std::vector<TicketCalls::Wish> TicketCalls::WishesOf(const TxnTurn& ticket) const {
  std::vector<Wish> wishes;
  if (!ticket.reserves()) return wishes;
  for (const TxnTurn& named : KeysOf(ticket)) {
    TxnTurn keys;
    keys.set_key(FullKeyOf(named));
    keys.set_number(ticket.number());
    keys.set_reserves(true);
    keys.set_shared(named.shared());
    keys.set_ran_ms(ticket.ran_ms());
    keys.set_is_interval(named.is_interval());
    const uint64_t collection = api::CollectionOf(keys.key());
    if (named.is_interval())
      keys.set_end(api::FullKey(collection + (named.end().empty() ? 1 : 0), named.end()));
    for (int ranges = 0; collection != 0 && ranges < kReservedMax; ++ranges) {
      wishes.push_back({KeeperOf(keys.key()), keys});
      const range::RangeDescriptor* range = router_->Locate(keys.key());
      if (range == nullptr || range->end_key().empty() || range->end_key() >= keys.end()) break;
      keys.set_key(range->end_key());
    }
  }
  return wishes;
}

Task<CallResult> TicketCalls::AwaitTurn(OpenCall call, txn::v1::AwaitTurnRequest request) {
  TxnTurn ticket;
  if (request.queue().size() > kQueueBytesMax || !ticket.ParseFromString(request.queue()) ||
      KeysOf(ticket).empty() || ticket.number() != 0) {
    co_return RefuseInvalid(absl::InvalidArgumentError(
        "the queue is malformed: pass that of a CommitResponse on unchanged"));
  }
  const Duration wait =
      std::clamp<Duration>((call.deadline - now().boot) / 2, {}, TicketQueues::kWaitMax);
  ticket.set_waited_ms(request.waited_ms());
  // [T-71] The reads of a limited user wait at the ports, and other writers would wait with them.
  const Caller* const caller = calls_->CallerOf(call.id);
  const bool is_limited =
      caller != nullptr && (caller->operations_per_second != 0 || caller->bytes_per_second != 0);
  ticket.set_reserves(ticket.lost_ms() >= kLostMsMax && !is_limited);
  co_return co_await Shield(
      &tasks_, TakeTicket(call.id, std::move(ticket), now().boot + wait, call.deadline));
}

Task<CallResult> TicketCalls::TakeTicket(CallId id, TxnTurn ticket, Instant until,
                                         Instant deadline) {
  txn::v1::AwaitTurnResponse response;
  TxnTurn given;
  given.set_store(self_.value());
  if (ticket.shared()) {
    // The numbers of keepers are odd.
    if (ticket.reserves()) given.set_number(std::max<uint64_t>(++last_number_ * 2, 2));
  } else {
    TxnTurn place;
    place.set_key(FullKeyOf(ticket));
    place.set_waited_ms(ticket.waited_ms());
    place.set_wait_ms((until - now().boot) / std::chrono::milliseconds(1));
    place.set_reserves(ticket.reserves());
    place.set_ran_ms(ticket.ran_ms());
    const RangeAnswer answer =
        co_await dispatcher_->Send(TicketCallTo(KeeperOf(place.key()), place, deadline));
    if (answer.outcome() == range::Outcome::kOverloaded) co_return ToCallResult(answer, *router_);
    if (answer.ok() && answer.response.body.empty()) co_return OkResult(response);
    // If the keeper has failed, the client runs without a real ticket, and so finds the next
    // leader.
    if (answer.ok()) given = Receive(std::string(answer.response.body));
  }
  ticket.set_store(given.store());
  ticket.set_number(given.number());
  if (ticket.number() == 0) ticket.set_reserves(false);
  const bool is_reserved = co_await Reserve(&ticket, until);
  ticket.set_given_at_ms(NowMs());
  if (is_reserved) response.set_turn(ticket.SerializeAsString());
  if (!is_reserved || !calls_->Contains(id)) End(ticket);
  co_return OkResult(response);
}

Task<bool> TicketCalls::Reserve(const TxnTurn* ticket, Instant until) {
  ParallelCalls<StoreId> calls(scheduler_, dispatcher_);
  while (ticket->reserves()) {
    const Instant deadline = now().boot + kReservingTime;
    const std::vector<Wish> wishes = WishesOf(*ticket);
    for (const Wish& wish : wishes)
      calls.Send(TicketCallTo(wish.store, wish.keys, deadline), wish.store);
    Duration pause{};
    while (calls.under_way() > 0) {
      const auto arrival = co_await calls.Next();
      if (arrival.answer.ok()) pause = std::max(pause, arrival.answer.response.retry_after);
    }
    if (pause == Duration()) {
      // Writes that are in the log already, or wait for a lock, would otherwise come after the
      // transaction's first read. A commit that only compares the key follows them.
      for (const Wish& wish : wishes) {
        const KeyExtent extent{wish.keys.key(), wish.keys.key(), ""};
        storage::v1::Transaction barrier;
        barrier.add_comparisons()->set_key(wish.keys.key());
        barrier.mutable_comparisons(0)->set_exists(true);
        calls.Send(CallTo(extent, kv::Operation::kCommit, barrier.SerializeAsString(), deadline),
                   wish.store);
      }
      while (calls.under_way() > 0) co_await calls.Next();
      break;
    }
    // Nobody waits for a reservation while he holds another.
    TxnTurn release;
    release.set_number(ticket->number());
    release.set_reserves(true);
    for (const Wish& wish : wishes)
      calls.Send(TicketCallTo(wish.store, release, deadline), wish.store);
    while (calls.under_way() > 0) co_await calls.Next();
    co_await SleepUntil(std::min(now().boot + pause, until));
    if (now().boot >= until) co_return false;
  }
  co_return true;
}

void TicketCalls::End(const TxnTurn& ticket) {
  if (ticket.number() == 0) return;
  std::set<StoreId> stores = {StoreId(ticket.store())};
  for (const Wish& wish : WishesOf(ticket)) stores.insert(wish.store);
  TxnTurn end;
  end.set_number(ticket.number());
  for (const StoreId store : stores) {
    if (store == self_ || router_->FindStore(store.value()) != nullptr)
      tasks_.Spawn(Send(store, end));
  }
}

Task<> TicketCalls::Send(StoreId store, TxnTurn end) {
  const Instant deadline = now().boot + TicketQueues::kWaitMax;
  co_await dispatcher_->Send(TicketCallTo(store, end, deadline));
}

}  // namespace rasputin::server
