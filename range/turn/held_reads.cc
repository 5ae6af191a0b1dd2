// See held_reads.h.

#include "range/turn/held_reads.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "range/changes/change_source.h"

namespace rasputin::range {
namespace {

constexpr size_t kHeldReadsMax = 4096;
// An answer without changes is smaller than this, so larger ones need not be parsed.
constexpr size_t kEmptyAnswerBytesMax = 256;

// Returns whether the answer says no more than that the revision `from` is not applied yet.
bool LacksRevision(const Response& response, uint64_t from) {
  storage::v1::KeyspaceAnswer answer;
  return response.outcome == Outcome::kOk && response.body.size() <= kEmptyAnswerBytesMax &&
         answer.ParseFromString(std::string(response.body)) &&
         answer.refusal() == storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED &&
         answer.state().revision() < from;
}

}  // namespace

bool HeldReads::Hold(const ClockReading& now, ReadAnswer* read) {
  Request& request = read->pending.request;
  Response& response = read->answer.response;
  Held held;
  if (!held.body.ParseFromString(std::string(request.body))) return false;
  const storage::v1::KeyspaceChangesRead& changes = held.body.changes();
  if (changes.wait_us() == 0 || !LacksRevision(response, changes.from())) return false;
  if (std::optional<Response> refusal = read->replica->state().RefuseChanges(now, request, false)) {
    response = *std::move(refusal);
    return false;
  }
  if (held_.size() >= kHeldReadsMax) {
    response = Refuse(Outcome::kOverloaded, "too many reads wait for changes here; retry later");
    return false;
  }
  const std::chrono::microseconds wanted(
      std::min<uint64_t>(changes.wait_us(), kWaitMax / std::chrono::microseconds(1)));
  // An answer at the deadline would count as a failure.
  held.until = now.boot + std::min<consensus::Duration>(wanted, (request.deadline - now.boot) / 2);
  held.replica = read->replica;
  held.applied = read->applied;
  held.request = std::move(request);
  held.request.completion->OnWaiting();
  held_.push_back(std::move(held));
  return true;
}

std::vector<Replica*> HeldReads::Release(const ClockReading& now, std::vector<Answer>* answers) {
  const auto due = std::stable_partition(held_.begin(), held_.end(), [&](const Held& held) {
    return now.boot < held.until && held.replica->applied() == held.applied;
  });
  std::vector<Replica*> replicas;
  for (auto held = due; held != held_.end(); ++held) {
    const consensus::Duration left = std::max(held->until - now.boot, consensus::Duration::zero());
    held->body.mutable_changes()->set_wait_us(left / std::chrono::microseconds(1));
    held->request.body = held->body.SerializeAsString();
    held->replica->Submit(now, std::move(held->request), answers);
    replicas.push_back(held->replica);
  }
  held_.erase(due, held_.end());
  return replicas;
}

void HeldReads::Forget(const Replica* replica, std::vector<Answer>* answers) {
  const auto gone = std::stable_partition(
      held_.begin(), held_.end(), [&](const Held& held) { return held.replica != replica; });
  for (auto held = gone; held != held_.end(); ++held) {
    answers->push_back(
        {held->request.completion, Refuse(Outcome::kNotLeader, "the replica has left this store")});
  }
  held_.erase(gone, held_.end());
}

consensus::Instant HeldReads::NextDeadline() const {
  consensus::Instant next = consensus::Instant::max();
  for (const Held& held : held_) {
    if (held.replica->applied() != held.applied) return consensus::Instant::min();
    next = std::min(next, held.until);
  }
  return next;
}

}  // namespace rasputin::range
