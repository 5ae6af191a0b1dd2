// Implements patience.h.

#include "server/front/routing/patience.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "api/text/reason.h"
#include "kv/format/operation.h"
#include "range/types/paced.h"

namespace rasputin::server {
namespace {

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
         response.reason != api::Reason::kDiskFull && response.reason != api::Reason::kDiskShort;
}

range::Response AsShortWait(range::Response response) {
  const Duration pause_min =
      range::IsPaced(response) ? std::chrono::milliseconds(1) : kCrowdedPauseMin;
  response.outcome = range::Outcome::kDeadlineExceeded;
  response.retry_after = std::clamp(response.retry_after, pause_min, kCrowdedPauseMax);
  return response;
}

void Patience::Begin(const ClockReading& now, RangeCall* call) {
  CHECK(call->patient_until != Instant::min());
  call->patient_until = std::min(call->patient_until, now.boot + kPatienceMax);
  call->extra_wait += kWaitPerMebibyte * static_cast<int64_t>(call->body.size() >> 20);
}

void Patience::Prolong(const ClockReading& now, bool seems_busy, RangeCall* call) const {
  if (call->deadline >= call->patient_until || call->deadline > now.boot + kNearDeadline) return;
  if (!call->repeatable || !SeemsLed(now, seems_busy, *call)) return;
  call->deadline = std::min(call->patient_until, now.boot + kProlongation);
}

// Without a replica, this store knows only what its requests meet. A range without a leader refuses
// them at once, whereas one that works on a long command is silent although its stores are up.
bool Patience::SeemsLed(const ClockReading& now, bool seems_busy, const RangeCall& call) const {
  const range::RangeDescriptor* const range = router_->Locate(call.first_key);
  if (range == nullptr) return false;
  if (const auto replica = store_->FindReplica(now, RangeId(range->range_id()))) {
    return replica->leader_store.IsSet();
  }
  const auto answers = [this](const auto& member) {
    return reach_->Answers(StoreId(member.store_id()));
  };
  return (seems_busy || router_->Leader(range->range_id()) != 0) &&
         std::any_of(range->replicas().begin(), range->replicas().end(), answers);
}

}  // namespace rasputin::server
