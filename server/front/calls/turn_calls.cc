// See turn_calls.h.

#include "server/front/calls/turn_calls.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/route/full_key.h"
#include "range/types/formats.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/transactions/turn_queues.h"

namespace rasputin::server {
namespace {

RangeCall TurnCallTo(StoreId store, const storage::v1::TxnTurn& body, Instant deadline) {
  RangeCall call;
  call.kind = ForwardKind::kTurn;
  call.store = store;
  call.body = body.SerializeAsString();
  call.extra_wait = std::chrono::milliseconds(body.wait_ms());
  call.repeatable = true;
  call.deadline = deadline;
  return call;
}

}  // namespace

bool TurnCalls::HasTurns() const { return version_->in_force() >= range::kIntegrityClusterVersion; }

std::string TurnCalls::QueueOf(const std::string& collection, absl::string_view key) const {
  if (!HasTurns()) return "";
  storage::v1::TxnTurn queue;
  queue.set_collection(collection);
  queue.set_key(std::string(key));
  return queue.SerializeAsString();
}

StoreId TurnCalls::KeeperOf(const std::string& full_key) const {
  const client::Router& router = items_->router();
  const range::RangeDescriptor* range = HasTurns() ? router.Locate(full_key) : nullptr;
  const StoreId leader(range == nullptr ? 0 : router.Leader(range->range_id()));
  return leader.IsSet() ? leader : items_->dispatcher().self();
}

void TurnCalls::Await(const ClockReading& now, CallId id, const absl::Cord& request,
                      Instant deadline) {
  constexpr size_t kQueueBytesMax = 9 << 10;
  const auto asked = DecodeRequest<txn::v1::AwaitTurnRequest>(request);
  if (!asked.ok()) return items_->calls().Finish(id, RefuseInvalid(asked.status()));
  storage::v1::TxnTurn queue;
  if (asked->queue().size() > kQueueBytesMax || !queue.ParseFromString(asked->queue()) ||
      queue.key().empty() || queue.number() != 0) {
    return items_->calls().Finish(
        id, RefuseInvalid(absl::InvalidArgumentError(
                "the queue is malformed: pass that of a CommitResponse on unchanged")));
  }
  const Duration wait = std::clamp<Duration>((deadline - now.boot) / 2, {}, TurnQueues::kWaitMax);
  const type::v1::Collection* known = items_->router().FindCollection(queue.collection());
  queue.set_key(client::FullKey(known == nullptr ? 0 : known->id(), queue.key()));
  queue.set_waited_ms(asked->waited_ms());
  queue.set_wait_ms(wait / std::chrono::milliseconds(1));
  const auto then = [this, id](const ClockReading& when, const RangeAnswer& answer) {
    if (answer.response.outcome == range::Outcome::kOverloaded) return items_->Finish(id, answer);
    // If the keeper has failed, the client runs without a real turn, and so finds the next leader.
    storage::v1::TxnTurn none;
    none.set_store(items_->dispatcher().self().value());
    txn::v1::AwaitTurnResponse response;
    response.set_turn(answer.response.outcome == range::Outcome::kOk
                          ? std::string(answer.response.body)
                          : none.SerializeAsString());
    if (!items_->calls().Contains(id)) return End(when, response.turn(), "");
    items_->calls().Finish(id, OkResult(response));
  };
  items_->dispatcher().Send(now, TurnCallTo(KeeperOf(queue.key()), queue, deadline), then);
}

void TurnCalls::End(const ClockReading& now, const std::string& turn, const std::string& lost_key) {
  storage::v1::TxnTurn given;
  if (!HasTurns() || !given.ParseFromString(turn) || given.number() == 0) return;
  const StoreId keeper(given.store());
  if (keeper != items_->dispatcher().self() && items_->router().FindStore(given.store()) == nullptr)
    return;
  given.clear_wait_ms();
  given.set_key(lost_key);
  items_->dispatcher().Send(now, TurnCallTo(keeper, given, now.boot + TurnQueues::kWaitMax),
                            [](const ClockReading&, const RangeAnswer&) {});
}

}  // namespace rasputin::server
