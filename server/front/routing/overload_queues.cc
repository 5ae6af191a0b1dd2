// Implements overload_queues.h.

#include "server/front/routing/overload_queues.h"

#include <glog/logging.h>

#include <algorithm>

namespace rasputin::server {
namespace {

// A call that waits holds a stream of its connection, so a longer wait makes a flood bring fewer
// calls. This one stays below the 3 s after which the libraries give an attempt up.
constexpr Duration kLineWaitMax = std::chrono::seconds(2);

}  // namespace

// Commits and the calls of etcd's API wait in their own ways, and a lease must never wait
// [T-61]. A call that the store keeps on purpose would not clock its line.
bool OverloadLines::Concerns(const PendingCall& pending) {
  const RangeCall& call = pending.call;
  const bool is_plain = kv::FamilyOf(call.operation) == kv::Family::kPairs ||
                        (kv::IsOfItems(call.operation) && !kv::IsOfKeyspaces(call.operation));
  return is_plain && call.extra_wait == Duration::zero() && !call.only_local &&
         (!call.any_replica || pending.route.needs_leader);
}

Instant OverloadLines::EndOfWait(const PendingCall& pending) {
  return pending.began + std::min(kLineWaitMax, (pending.call.deadline - pending.began) / 3 * 2);
}

const range::Response* OverloadLines::RefusalFor(const RangeCall& call) const {
  const auto line = lines_.find(KeyOf(call));
  return line == lines_.end() ? nullptr : &line->second.refusal;
}

void OverloadLines::Add(Instant now, PendingCall* pending) {
  CHECK(!pending->in_line && pending->last_failure.has_value());
  if (lines_.empty()) probes_at_ = now + kProbePeriod;
  const auto [entry, is_new] = lines_.try_emplace(KeyOf(pending->call));
  Line& line = entry->second;
  if (is_new) {
    line.refusal = *pending->last_failure;
    line.refused_at = line.moved_at = now;
  }
  line.waiting.emplace_hint(line.waiting.end(), std::pair(pending->began, pending->id), pending);
  pending->in_line = true;
}

void OverloadLines::Remove(PendingCall* pending) {
  const auto line = lines_.find(KeyOf(pending->call));
  CHECK(line != lines_.end() && line->second.waiting.erase({pending->began, pending->id}) == 1);
  pending->in_line = false;
  if (line->second.waiting.empty()) lines_.erase(line);
}

void OverloadLines::OnRefusal(Instant now, const RangeCall& call, const range::Response& refusal) {
  const auto line = lines_.find(KeyOf(call));
  if (line == lines_.end()) return;
  line->second.refusal = refusal;
  line->second.refused_at = now;
}

std::vector<PendingCall*> OverloadLines::OnAnswer(Instant now, const RangeCall& call) {
  std::vector<PendingCall*> calls;
  const auto line = lines_.find(KeyOf(call));
  if (line == lines_.end()) return calls;
  const bool grows = ++line->second.answers % kAnswersPerGrowth == 0 ||
                     now >= line->second.refused_at + kCautionTime;
  Release(now, line, grows ? 2 : 1, &calls);
  return calls;
}

std::vector<PendingCall*> OverloadLines::TakeProbes(Instant now) {
  std::vector<PendingCall*> calls;
  if (now < NextDeadline()) return calls;
  probes_at_ = now + kProbePeriod;
  for (auto next = lines_.begin(); next != lines_.end();) {
    const auto line = next++;
    if (now >= line->second.moved_at + kProbePeriod) Release(now, line, 1, &calls);
  }
  return calls;
}

void OverloadLines::Release(Instant now, Lines::iterator line, size_t count,
                            std::vector<PendingCall*>* calls) {
  auto& waiting = line->second.waiting;
  line->second.moved_at = now;
  for (; count > 0 && !waiting.empty(); --count) {
    PendingCall* const pending = calls->emplace_back(waiting.begin()->second);
    waiting.erase(waiting.begin());
    pending->in_line = false;
    pending->has_turn = true;
  }
  if (waiting.empty()) lines_.erase(line);
}

}  // namespace rasputin::server
