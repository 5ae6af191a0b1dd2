// See turn_calls.h.

#include "server/front/services/transactions/turn_calls.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/route/full_key.h"
#include "range/types/formats.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/tasks/waits.h"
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
  const range::RangeDescriptor* range = HasTurns() ? router_->Locate(full_key) : nullptr;
  const StoreId leader(range == nullptr ? 0 : router_->Leader(range->range_id()));
  return leader.IsSet() ? leader : self_;
}

Task<CallResult> TurnCalls::AwaitTurn(OpenCall call, txn::v1::AwaitTurnRequest request) {
  constexpr size_t kQueueBytesMax = 9 << 10;
  storage::v1::TxnTurn queue;
  if (request.queue().size() > kQueueBytesMax || !queue.ParseFromString(request.queue()) ||
      queue.key().empty() || queue.number() != 0) {
    co_return RefuseInvalid(absl::InvalidArgumentError(
        "the queue is malformed: pass that of a CommitResponse on unchanged"));
  }
  const Duration wait =
      std::clamp<Duration>((call.deadline - now().boot) / 2, {}, TurnQueues::kWaitMax);
  const type::v1::Collection* known = router_->FindCollection(queue.collection());
  queue.set_key(client::FullKey(known == nullptr ? 0 : known->id(), queue.key()));
  queue.set_waited_ms(request.waited_ms());
  queue.set_wait_ms(wait / std::chrono::milliseconds(1));
  co_return co_await Shield(&tasks_, TakeTurn(call.id, std::move(queue), call.deadline));
}

Task<CallResult> TurnCalls::TakeTurn(CallId id, storage::v1::TxnTurn queue, Instant deadline) {
  const RangeAnswer answer =
      co_await dispatcher_->Send(TurnCallTo(KeeperOf(queue.key()), queue, deadline));
  if (answer.outcome() == range::Outcome::kOverloaded) co_return ToCallResult(answer, *router_);
  // If the keeper has failed, the client runs without a real turn, and so finds the next leader.
  storage::v1::TxnTurn none;
  none.set_store(self_.value());
  txn::v1::AwaitTurnResponse response;
  response.set_turn(answer.ok() ? std::string(answer.response.body) : none.SerializeAsString());
  if (!calls_->Contains(id)) End(response.turn(), "");
  co_return OkResult(response);
}

void TurnCalls::End(const std::string& turn, const std::string& lost_key) {
  storage::v1::TxnTurn given;
  if (!HasTurns() || !given.ParseFromString(turn) || given.number() == 0) return;
  if (StoreId(given.store()) != self_ && router_->FindStore(given.store()) == nullptr) return;
  given.clear_wait_ms();
  given.set_key(lost_key);
  tasks_.Spawn(SendEnd(std::move(given)));
}

Task<> TurnCalls::SendEnd(storage::v1::TxnTurn turn) {
  const Instant deadline = now().boot + TurnQueues::kWaitMax;
  co_await dispatcher_->Send(TurnCallTo(StoreId(turn.store()), turn, deadline));
}

}  // namespace rasputin::server
