// See member_service.h.

#include "server/front/services/etcd/cluster/member_service.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/cord.h"
#include "api/text/reason.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/routing/node_stores.h"

namespace rasputin::server {
namespace {

// Checks of health must get their answer although a sibling hangs.
constexpr Duration kSiblingReportWait = std::chrono::milliseconds(500);

}  // namespace

Task<std::optional<MemberService::NodeReplica>> MemberService::FindNodeReplica(RangeId id,
                                                                               Instant deadline) {
  std::optional<NodeReplica> found;
  const range::RangeDescriptor* known = router_->Find(id.value());
  if (const std::optional<ReplicaSummary> own = store_->FindReplica(now(), id)) {
    found = NodeReplica{dispatcher_->self(),  own->descriptor,    own->leader_store,
                        own->committed_index, own->applied_index, own->halted};
    known = &found->descriptor;
  }
  const StoreId holder =
      known == nullptr ? StoreId() : HolderOnNode(*router_, *known, dispatcher_->self());
  if (!holder.IsSet() || holder == dispatcher_->self()) co_return found;
  RangeCall call;
  call.kind = ForwardKind::kDescribeRange;
  call.range = id;
  call.body = absl::Cord(kBriefly);
  call.store = holder;
  call.repeatable = true;
  call.deadline = std::min(deadline, now().boot + kSiblingReportWait);
  const auto told = co_await dispatcher_->Ask<admin::v1::DescribeRangeResponse>(std::move(call));
  if (told.ok()) {
    found = NodeReplica{holder,
                        told->range(),
                        StoreId(told->leader_store_id()),
                        told->committed_index(),
                        told->applied_index(),
                        told.response.reason == api::Reason::kHalted};
  }
  co_return found;
}

}  // namespace rasputin::server
