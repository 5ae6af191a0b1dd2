// See cluster_upgrade_calls.h.

#include "server/front/calls/cluster_upgrade_calls.h"

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {

void ClusterUpgradeCalls::Finish(const ClockReading& now, CallId id, const absl::Cord& request,
                                 Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::FinishUpgradeRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  upgrader_->Finish(now, deadline,
                    [this, id](const ClockReading&, const RangeAnswer& answer, const auto& result) {
                      const bool ok = answer.response.outcome == range::Outcome::kOk;
                      calls_->Finish(id, ok ? OkResult(result) : ToCallResult(answer, *router_));
                    });
}

void ClusterUpgradeCalls::Hold(const ClockReading& now, CallId id, const absl::Cord& request,
                               Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::HoldUpgradeRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  upgrader_->hold().Change(now, wanted->release(), router_->Stores(), deadline,
                           [this, id](const RangeAnswer& answer, const auto& result) {
                             const bool ok = answer.response.outcome == range::Outcome::kOk;
                             calls_->Finish(id,
                                            ok ? OkResult(result) : ToCallResult(answer, *router_));
                           });
}

}  // namespace rasputin::server
