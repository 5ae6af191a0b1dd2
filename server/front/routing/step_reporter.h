// Tells the calls of clients where their requests to ranges have waited.
//
// It reports only requests that take range::kPhasesReportedFrom. The dispatcher keeps the phases of
// each request, and server/front/ports/call_timeline.h adds them up. The class is deterministic and
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_STEP_REPORTER_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_STEP_REPORTER_H_

#include <functional>
#include <utility>

#include "server/front/ports/call_timeline.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/local_attempts.h"
#include "server/front/routing/pending_calls.h"

namespace rasputin::server {

class StepReporter {
 public:
  // It must ignore a call that has ended, and must not call the dispatcher.
  using Sink = std::function<void(CallId call, const CallStep& step)>;

  // `local` must outlive the object.
  StepReporter(const LocalAttempts* local, Sink sink) : local_(local), sink_(std::move(sink)) {}

  void OnFinished(Instant now, const PendingCall& pending) const {
    if (IsReported(now, pending)) Report(now, pending, CallStep::Kind::kFinished);
  }
  // Reports the requests that are under way, unless that was done a moment ago.
  void ReportUnderWay(Instant now, const PendingCalls& calls);
  void Mark(CallId call, const CallStep& mark) const { sink_(call, mark); }

 private:
  static bool IsReported(Instant now, const PendingCall& pending) {
    return now - pending.began >= range::kPhasesReportedFrom && !pending.call.callers.empty();
  }
  void Report(Instant now, const PendingCall& pending, CallStep::Kind kind) const;

  const LocalAttempts* const local_;
  const Sink sink_;
  Instant next_report_ = Instant::min();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_STEP_REPORTER_H_
