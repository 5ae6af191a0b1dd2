// See cluster_verify_calls.h.

#include "server/front/services/admin/cluster_verify_calls.h"

#include <string>
#include <utility>

#include "rasputin/storage/v1/repair.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {

Task<CallResult> ClusterVerifyCalls::VerifyRange(OpenCall call,
                                                 admin::v1::VerifyRangeRequest request) {
  const auto range = co_await meta_->FindRangeById(request.range_id(), call.deadline);
  if (!range.ok()) co_return ToCallResult(range, *router_);

  storage::v1::ComparisonRead read;
  read.set_run_id(request.run_id());
  read.set_trusted_store_id(request.trusted_store_id());
  RangeCall question;
  question.operation = kv::Operation::kComparisonRead;
  question.first_key = range->start_key();
  // The trust in a store must not pass to a range that absorbs this one.
  question.pinned = *range;
  question.body = read.SerializeAsString();
  question.repeatable = true;
  question.extra_wait = range::kWaitMax;
  question.deadline = call.deadline;
  const RangeAnswer answer = co_await dispatcher_->Send(std::move(question));
  // After a mismatch, the caller's next question takes the corrected route.
  if (!answer.ok() && answer.outcome() != range::Outcome::kRangeMismatch) {
    co_return ToCallResult(answer, *router_);
  }

  admin::v1::VerifyRangeResponse response;
  *response.mutable_range() = *range;
  const std::string body(answer.response.body);
  if (body.empty() || !response.mutable_comparison()->ParseFromString(body))
    response.clear_comparison();
  co_return OkResult(response);
}

}  // namespace rasputin::server
