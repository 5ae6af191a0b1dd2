// See cluster_lease_calls.h.
//
// Each round finds the leader and asks it to hand over, until the target leads. Rounds are
// idempotent, so a leader that changes or crashes costs a round but does not fail the call.

#include "server/front/calls/cluster_lease_calls.h"

#include <algorithm>
#include <utility>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {

using range::Outcome;
using range::RangeDescriptor;

namespace {

// A transfer takes a round trip or two, so shorter pauses would not help.
constexpr Duration kRoundMin = std::chrono::milliseconds(10);
constexpr Duration kRoundMax = std::chrono::milliseconds(500);
// A leader may refuse this often, which takes about two seconds. That is enough for a newly started
// target to support it, or for another transfer to end.
constexpr int kRefusedMax = 10;

}  // namespace

// The state of one TransferLease call.
struct ClusterLeaseCalls::Transfer {
  CallId id = 0;
  RangeId range;
  StoreId target;
  Instant deadline;
  int refused = 0;  // Counts the leader's refusals.
  uint32_t rounds = 0;
};

ClusterLeaseCalls::ClusterLeaseCalls(const FrontOptions& options, CallTable* calls,
                                     MetaClient* meta, Dispatcher* dispatcher,
                                     LeaderFinder* leader_finder, client::Router* router)
    : attempt_wait_(options.attempt_wait),
      calls_(calls),
      meta_(meta),
      dispatcher_(dispatcher),
      leader_finder_(leader_finder),
      router_(router) {}

void ClusterLeaseCalls::TransferLease(const ClockReading& now, CallId id, const absl::Cord& request,
                                      Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::TransferLeaseRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  auto transfer = std::make_shared<Transfer>();
  transfer->id = id;
  transfer->range = RangeId(wanted->range_id());
  transfer->target = StoreId(wanted->target_store_id());
  transfer->deadline = deadline;
  StepTransfer(now, std::move(transfer));
}

void ClusterLeaseCalls::StepTransfer(const ClockReading& now, std::shared_ptr<Transfer> transfer) {
  if (!calls_->Contains(transfer->id)) return;
  meta_->FindRangeById(
      now, transfer->range.value(), transfer->deadline,
      [this, transfer](const ClockReading& when, RangeAnswer answer, RangeDescriptor range) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(transfer->id, ToCallResult(answer, *router_));
        }
        if (!client::HasMember(range, transfer->target.value())) {
          return calls_->Finish(transfer->id,
                                RefuseCall(absl::StatusCode::kFailedPrecondition,
                                           rasputin::v1::ERROR_REASON_FAILED_PRECONDITION,
                                           "store " + std::to_string(transfer->target.value()) +
                                               " holds no replica of range " +
                                               std::to_string(transfer->range.value())));
        }
        leader_finder_->Find(when, range, transfer->deadline, /*briefly=*/true,
                             [this, transfer](const ClockReading& later, RangeAnswer,
                                              admin::v1::DescribeRangeResponse report) {
                               if (!report.serving()) return RetryTransfer(later, transfer);
                               if (report.store_id() != transfer->target.value()) {
                                 return AskForHandover(later, transfer, StoreId(report.store_id()));
                               }
                               admin::v1::TransferLeaseResponse response;
                               *response.mutable_route() = RouteOf(report.range(), *router_);
                               calls_->Finish(transfer->id, OkResult(response));
                             });
      });
}

void ClusterLeaseCalls::AskForHandover(const ClockReading& now, std::shared_ptr<Transfer> transfer,
                                       StoreId leader) {
  RangeCall call;
  call.kind = ForwardKind::kTransferLease;
  call.range = transfer->range;
  call.store = leader;
  call.target = transfer->target;
  call.mutates = true;
  call.repeatable = true;
  call.deadline = std::min(transfer->deadline, now.boot + attempt_wait_);
  dispatcher_->Send(now, std::move(call),
                    [this, transfer](const ClockReading& when, RangeAnswer answer) {
                      if (answer.response.outcome == Outcome::kFailedPrecondition &&
                          ++transfer->refused >= kRefusedMax) {
                        return calls_->Finish(transfer->id, ToCallResult(answer, *router_));
                      }
                      RetryTransfer(when, transfer);
                    });
}

void ClusterLeaseCalls::RetryTransfer(const ClockReading& now, std::shared_ptr<Transfer> transfer) {
  Duration wait = kRoundMin;
  for (uint32_t i = 0; i < transfer->rounds && wait < kRoundMax; ++i) wait *= 2;
  ++transfer->rounds;
  wait = std::min(wait, kRoundMax);
  if (now.boot + wait >= transfer->deadline) {
    return calls_->Finish(transfer->id, RefuseCall(absl::StatusCode::kDeadlineExceeded,
                                                   rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED,
                                                   "the target did not become leader in time; it "
                                                   "may still do so"));
  }
  dispatcher_->After(now, wait,
                     [this, transfer](const ClockReading& when) { StepTransfer(when, transfer); });
}

}  // namespace rasputin::server
