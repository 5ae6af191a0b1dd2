// Implements closing_schedule.h.

#include "server/net/transport/closing_schedule.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace rasputin::server {
namespace {

using consensus::Duration;
using consensus::Instant;

// An idle client may not look at its socket for seconds, so the wait for its answer is bounded.
constexpr Duration kDrainPingWait = std::chrono::milliseconds(200);

}  // namespace

ClosingSchedule::Change ClosingSchedule::Drain(Instant now, Instant closes_at) {
  if (closes_at >= closes_at_) return Change::kNone;
  if (std::exchange(closes_at_, closes_at) != Instant::max()) return Change::kCloseHastened;
  CHECK(!draining_ && !awaits_ping()) << "a connection drains once";
  drains_at_ = now + kDrainPingWait;
  return Change::kNoticeDue;
}

void ClosingSchedule::OnPingAnswered(Instant now) {
  CHECK(awaits_ping());
  drains_at_ = now;
}

void ClosingSchedule::RetireAt(Instant at, Duration grace) {
  CHECK(last_call_at_ == Instant::max()) << "a connection retires once";
  retires_at_ = at;
  last_call_at_ = at + grace;
}

ClosingSchedule::Steps ClosingSchedule::TakeDue(Instant now) {
  Steps steps;
  if (now >= drains_at_) {
    CHECK(closes_at_ != Instant::max()) << "every drain ends";
    drains_at_ = Instant::max();
    steps.begins_draining = draining_ = true;
  }
  // Unlike a drain, this is in no hurry, so it does not rely on a ping. Some clients answer that
  // before they send a call that they have already begun.
  if (now >= retires_at_) {
    last_call_at_ += now - std::exchange(retires_at_, Instant::max());
    steps.retires = true;
  } else if (now >= last_call_at_) {
    last_call_at_ = Instant::max();
    steps.ends_grace = true;
  }
  if (now >= idles_at_) {
    idles_at_ = now + kTranslatedIdleTime;
    steps.may_be_idle = true;
  }
  return steps;
}

Instant ClosingSchedule::NextDeadline() const {
  return std::min({drains_at_, closes_at_, retires_at_, last_call_at_, idles_at_});
}

Instant ClosingSchedule::NextOfDrain() const { return std::min(drains_at_, closes_at_); }

bool ClosingSchedule::StopCalls() { return std::exchange(takes_calls_, false); }

}  // namespace rasputin::server
