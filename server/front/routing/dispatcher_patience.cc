// Lets the calls of keyspaces outlast a range that is busy [E-10]; see dispatcher.h.
//
// etcd's clients do not try again after "too many requests", so the dispatcher does that for them.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "absl/strings/match.h"
#include "kv/format/operation.h"
#include "range/types/paced.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/dispatcher_internal.h"

namespace rasputin::server {
namespace {

// A range that refuses a write for lack of room begins its message with these words [C-8].
constexpr char kDiskRefusalPrefix[] = "the disk of store ";
constexpr Duration kCrowdedPauseMin = std::chrono::milliseconds(10);
constexpr Duration kCrowdedPauseMax = std::chrono::milliseconds(100);
// A deadline is moved when it is this near, which leaves time for any pause.
constexpr Duration kNearDeadline = std::chrono::milliseconds(250);
// This outlasts an election, in case the leader is lost just afterwards.
constexpr Duration kProlongation = std::chrono::seconds(7);
// This is far less than the time for which a range remembers a request id.
constexpr Duration kPatienceMax = std::chrono::minutes(2);
// A large write takes its time, and repeating it too early would make that longer still.
constexpr Duration kWaitPerMebibyte = std::chrono::milliseconds(250);

}  // namespace

bool IsCrowdedOut(const RangeCall& call, const range::Response& response) {
  // An attempt that has expired in the queue may have had an earlier deadline than the call.
  if (response.outcome == range::Outcome::kDeadlineExceeded) {
    return call.patient_until != Instant::min();
  }
  return response.outcome == range::Outcome::kOverloaded && kv::IsOfKeyspaces(call.operation) &&
         !absl::StartsWith(response.message, kDiskRefusalPrefix);
}

// If no time is left, the call has timed out, and was not refused.
void Dispatcher::OnCrowded(const ClockReading& now, PendingCall* pending,
                           range::Response response) {
  const Duration pause_min =
      range::IsPaced(response) ? std::chrono::milliseconds(1) : kCrowdedPauseMin;
  pending->seems_busy = true;
  response.outcome = range::Outcome::kDeadlineExceeded;
  response.retry_after = std::clamp(response.retry_after, pause_min, kCrowdedPauseMax);
  OnHeldUp(now, pending, std::move(response));
}

void Dispatcher::BeginPatiently(const ClockReading& now, PendingCall* pending) {
  RangeCall& call = pending->call;
  call.patient_until = std::min(call.patient_until, now.boot + kPatienceMax);
  call.extra_wait += kWaitPerMebibyte * static_cast<int64_t>(call.body.size() >> 20);
  Prolong(now, pending);  // The call may have used up its time in a line.
}

void Dispatcher::Prolong(const ClockReading& now, PendingCall* pending) {
  RangeCall& call = pending->call;
  if (call.deadline >= call.patient_until || call.deadline > now.boot + kNearDeadline) return;
  if (stopping_ || !call.repeatable || !SeemsLed(now, *pending)) return;
  call.deadline = std::min(call.patient_until, now.boot + kProlongation);
}

// Without a replica, this store knows only what its requests meet. A range without a leader refuses
// them at once, whereas one that works on a long command is silent although its stores are up.
bool Dispatcher::SeemsLed(const ClockReading& now, const PendingCall& pending) const {
  const range::RangeDescriptor* const range = router_->Locate(pending.call.first_key);
  if (range == nullptr) return false;
  if (const auto replica = ports_.store->FindReplica(now, RangeId(range->range_id()))) {
    return replica->leader_store.IsSet();
  }
  const auto answers = [this](const auto& member) {
    return reach_.Answers(StoreId(member.store_id()));
  };
  return (pending.seems_busy || router_->Leader(range->range_id()) != 0) &&
         std::any_of(range->replicas().begin(), range->replicas().end(), answers);
}

}  // namespace rasputin::server
