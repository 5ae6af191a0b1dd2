// See cluster_verify_calls.h.

#include "server/front/calls/cluster_verify_calls.h"

#include <string>
#include <utility>

#include "range/types/formats.h"
#include "rasputin/storage/v1/repair.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {

bool ClusterVerifyCalls::Failed(CallId id, const RangeAnswer& answer) {
  if (answer.response.outcome == range::Outcome::kOk) return false;
  calls_->Finish(id, ToCallResult(answer, *router_));
  return true;
}

void ClusterVerifyCalls::VerifyRange(const ClockReading& now, CallId id, const absl::Cord& request,
                                     Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::VerifyRangeRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  const auto ask = [this, id, wanted, deadline](const ClockReading& when, const RangeAnswer& found,
                                                const range::RangeDescriptor& range) {
    if (!Failed(id, found)) AskLeader(when, id, *wanted, range, deadline);
  };
  const auto find = [this, id, wanted, deadline, ask](const ClockReading& when,
                                                      const RangeAnswer& allowed) {
    if (!Failed(id, allowed)) meta_->FindRangeById(when, wanted->range_id(), deadline, ask);
  };
  version_->Require(now, range::kIntegrityClusterVersion, deadline, find);
}

// The call is pinned, because the trust in a store must not pass to a range that absorbs this one.
void ClusterVerifyCalls::AskLeader(const ClockReading& now, CallId id,
                                   const admin::v1::VerifyRangeRequest& request,
                                   const range::RangeDescriptor& range, Instant deadline) {
  storage::v1::ComparisonRead read;
  read.set_run_id(request.run_id());
  read.set_trusted_store_id(request.trusted_store_id());
  RangeCall call;
  call.operation = kv::Operation::kComparisonRead;
  call.first_key = range.start_key();
  call.pinned = range;
  call.body = read.SerializeAsString();
  call.repeatable = true;
  call.extra_wait = range::kWaitMax;
  call.deadline = deadline;
  dispatcher_->Send(
      now, std::move(call), [this, id, range](const ClockReading&, const RangeAnswer& answer) {
        // After a mismatch, the caller's next question takes the corrected route.
        if (answer.response.outcome != range::Outcome::kRangeMismatch && Failed(id, answer)) return;
        admin::v1::VerifyRangeResponse response;
        *response.mutable_range() = range;
        const std::string body(answer.response.body);
        if (body.empty() || !response.mutable_comparison()->ParseFromString(body))
          response.clear_comparison();
        calls_->Finish(id, OkResult(response));
      });
}

}  // namespace rasputin::server
