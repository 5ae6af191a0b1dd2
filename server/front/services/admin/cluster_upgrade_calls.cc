// See cluster_upgrade_calls.h.

#include "server/front/services/admin/cluster_upgrade_calls.h"

#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {

Task<CallResult> ClusterUpgradeCalls::FinishUpgrade(OpenCall call,
                                                    admin::v1::FinishUpgradeRequest /*request*/) {
  const auto result = co_await upgrader_->Finish(call.deadline);
  if (!result.ok()) co_return ToCallResult(result, *router_);
  co_return OkResult(*result);
}

Task<CallResult> ClusterUpgradeCalls::HoldUpgrade(OpenCall call,
                                                  admin::v1::HoldUpgradeRequest request) {
  const auto result =
      co_await upgrader_->hold().Change(request.release(), router_->Stores(), call.deadline);
  if (!result.ok()) co_return ToCallResult(result, *router_);
  co_return OkResult(*result);
}

}  // namespace rasputin::server
