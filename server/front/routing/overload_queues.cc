// Implements overload_queues.h.

#include "server/front/routing/overload_queues.h"

#include <glog/logging.h>

#include <algorithm>

namespace rasputin::server {
namespace {

// A call that waits holds a stream of its connection, so a longer wait makes a flood bring fewer
// calls. This one stays below the 3 s after which the libraries give an attempt up.
constexpr Duration kQueueWaitMax = std::chrono::seconds(2);

}  // namespace

// Commits and the calls of etcd's API wait in their own ways, and a lease must never wait
// [T-61]. A call that the store keeps on purpose would not clock its queue.
bool OverloadQueues::Concerns(const PendingCall& pending) {
  const RangeCall& call = pending.call;
  const bool is_plain = kv::FamilyOf(call.operation) == kv::Family::kPairs ||
                        (kv::IsOfItems(call.operation) && !kv::IsOfKeyspaces(call.operation));
  return is_plain && call.extra_wait == Duration::zero() && !call.only_local &&
         (!call.any_replica || pending.route.needs_leader);
}

Instant OverloadQueues::EndOfWait(const PendingCall& pending) {
  return pending.began + std::min(kQueueWaitMax, (pending.call.deadline - pending.began) / 3 * 2);
}

const range::Response* OverloadQueues::RefusalFor(const RangeCall& call) const {
  const auto queue = queues_.find(KeyOf(call));
  return queue == queues_.end() ? nullptr : &queue->second.refusal;
}

void OverloadQueues::Add(Instant now, PendingCall* pending) {
  CHECK(!pending->is_queued && pending->last_failure.has_value());
  if (queues_.empty()) probes_at_ = now + kProbePeriod;
  const auto [entry, is_new] = queues_.try_emplace(KeyOf(pending->call));
  Queue& queue = entry->second;
  if (is_new) {
    queue.refusal = *pending->last_failure;
    queue.refused_at = queue.moved_at = now;
  }
  queue.waiting.emplace_hint(queue.waiting.end(), std::pair(pending->began, pending->id), pending);
  pending->is_queued = true;
}

void OverloadQueues::Remove(PendingCall* pending) {
  const auto queue = queues_.find(KeyOf(pending->call));
  CHECK(queue != queues_.end() && queue->second.waiting.erase({pending->began, pending->id}) == 1);
  pending->is_queued = false;
  if (queue->second.waiting.empty()) queues_.erase(queue);
}

void OverloadQueues::OnRefusal(Instant now, const RangeCall& call, const range::Response& refusal) {
  const auto queue = queues_.find(KeyOf(call));
  if (queue == queues_.end()) return;
  queue->second.refusal = refusal;
  queue->second.refused_at = now;
}

std::vector<PendingCall*> OverloadQueues::OnAnswer(Instant now, const RangeCall& call) {
  std::vector<PendingCall*> calls;
  const auto queue = queues_.find(KeyOf(call));
  if (queue == queues_.end()) return calls;
  const bool grows = ++queue->second.answers % kAnswersPerGrowth == 0 ||
                     now >= queue->second.refused_at + kCautionTime;
  Release(now, queue, grows ? 2 : 1, &calls);
  return calls;
}

std::vector<PendingCall*> OverloadQueues::TakeProbes(Instant now) {
  std::vector<PendingCall*> calls;
  if (now < NextDeadline()) return calls;
  probes_at_ = now + kProbePeriod;
  for (auto next = queues_.begin(); next != queues_.end();) {
    const auto queue = next++;
    if (now >= queue->second.moved_at + kProbePeriod) Release(now, queue, 1, &calls);
  }
  return calls;
}

void OverloadQueues::Release(Instant now, Queues::iterator queue, size_t count,
                             std::vector<PendingCall*>* calls) {
  auto& waiting = queue->second.waiting;
  queue->second.moved_at = now;
  for (; count > 0 && !waiting.empty(); --count) {
    PendingCall* const pending = calls->emplace_back(waiting.begin()->second);
    waiting.erase(waiting.begin());
    pending->is_queued = false;
    pending->is_released = true;
  }
  if (waiting.empty()) queues_.erase(queue);
}

}  // namespace rasputin::server
