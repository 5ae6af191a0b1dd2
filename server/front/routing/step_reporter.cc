// Implements step_reporter.h.

#include "server/front/routing/step_reporter.h"

#include <string>

#include "api/route/full_key.h"
#include "api/wire/flat_fields.h"
#include "server/front/admission/admission.h"

namespace rasputin::server {

// Many slow calls may end together, and each would otherwise look at all requests.
void StepReporter::ReportUnderWay(Instant now, const PendingCalls& calls) {
  if (now < next_report_) return;
  next_report_ = now + range::kPhasesReportedFrom;
  for (const PendingCall* pending : calls.List()) {
    if (IsReported(now, *pending)) Report(now, *pending, CallStep::Kind::kUnderWay);
  }
}

void StepReporter::Report(Instant now, const PendingCall& pending, CallStep::Kind kind) const {
  const RangeCall& call = pending.call;
  RequestPhases phases = pending.phases;
  if (const range::PhaseClock* attempt = local_->PhasesOf(pending.attempt_id)) {
    phases.OnReport(now, attempt->Read(now));
  }
  CallStep step;
  step.kind = kind;
  step.began = pending.began;
  step.ended = now;
  step.times = phases.Read(now);
  step.range = call.range.value();
  step.store = pending.route.destination.value();
  step.collection = api::CollectionOf(call.first_key);
  if (call.operation != kv::Operation::kBatch || !call.body.StartsWith(kCombinedSetsMark)) {
    // The first key of a request for several callers belongs to only one of them.
    if (call.callers.size() == 1) step.key = call.first_key;
    for (const CallId caller : call.callers) sink_(caller, step);
    return;
  }
  // The numbers are those of BatchRequest.operations, BatchOperation.set and SetOperation.key.
  absl::Cord body = call.body;
  api::FlatFields operations(body.Flatten());
  std::string key = api::KeyPrefix(step.collection);
  for (const CallId caller : call.callers) {
    step.key = {};
    if (operations.Find(4)) {
      const absl::string_view own = api::FindBytes(api::FindBytes(operations.bytes(), 2), 2);
      key.resize(api::kKeyPrefixBytes);
      step.key = key.append(own.data(), own.size());
    }
    sink_(caller, step);
  }
}

}  // namespace rasputin::server
