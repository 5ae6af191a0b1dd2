// See cluster_lease_calls.h.
//
// Each round finds the leader and asks it to hand over, until the target leads. Rounds are
// idempotent, so a leader that changes or crashes costs a round but does not fail the call.

#include "server/front/services/admin/cluster_lease_calls.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using range::Outcome;

namespace {

// A transfer takes a round trip or two, so shorter pauses would not help.
constexpr Duration kRoundMin = std::chrono::milliseconds(10);
constexpr Duration kRoundMax = std::chrono::milliseconds(500);
// A leader may refuse this often, which takes about two seconds. That is enough for a newly started
// target to support it, or for another transfer to end.
constexpr int kRefusedMax = 10;

}  // namespace

Task<CallResult> ClusterLeaseCalls::TransferLease(OpenCall call,
                                                  admin::v1::TransferLeaseRequest request) {
  const uint64_t target = request.target_store_id();
  Backoff backoff(scheduler_, kRoundMin, kRoundMax);
  int refused = 0;
  for (bool has_time = true; has_time;) {
    const auto range = co_await meta_->FindRangeById(request.range_id(), call.deadline);
    if (!range.ok()) co_return ToCallResult(range, *router_);
    if (!api::HasMember(*range, target)) {
      co_return RefusePrecondition(
          absl::StrCat("store ", target, " holds no replica of range ", request.range_id()));
    }
    const auto leader = co_await leaders_->Find(*range, call.deadline, /*briefly=*/true);
    if (leader->serving() && leader->store_id() == target) {
      admin::v1::TransferLeaseResponse response;
      *response.mutable_route() = RouteOf(leader->range(), *router_);
      co_return OkResult(response);
    }
    if (leader->serving()) {
      RangeCall handover;
      handover.kind = ForwardKind::kTransferLease;
      handover.range = RangeId(request.range_id());
      handover.store = StoreId(leader->store_id());
      handover.target = StoreId(target);
      handover.mutates = true;
      handover.repeatable = true;
      handover.deadline = std::min(call.deadline, now().boot + options_->attempt_wait);
      const RangeAnswer answer = co_await dispatcher_->Send(std::move(handover));
      if (answer.outcome() == Outcome::kFailedPrecondition && ++refused >= kRefusedMax) {
        co_return ToCallResult(answer, *router_);
      }
    }
    has_time = co_await backoff.Wait(call.deadline);
  }
  co_return RefuseCall(absl::StatusCode::kDeadlineExceeded,
                       rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED,
                       "the target did not become leader in time; it may still do so");
}

}  // namespace rasputin::server
