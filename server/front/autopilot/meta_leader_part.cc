// See meta_leader_part.h.

#include "server/front/autopilot/meta_leader_part.h"

#include "absl/cleanup/cleanup.h"
#include "api/route/full_key.h"

namespace rasputin::server {

MetaLeaderPart::MetaLeaderPart(PartList* parts, StoreId self) : FrontPart(parts), self_(self) {
  tasks_.Spawn(FollowLeadership());
}

void MetaLeaderPart::OnLeader(RangeId range, StoreId leader) {
  if (range.value() != api::kMetaRangeId) return;
  leads_ = leader == self_;
  leader_changed_.NotifyAll();
}

Task<> MetaLeaderPart::FollowLeadership() {
  while (true) {
    while (!leads_) co_await leader_changed_.Wait();
    const absl::Cleanup step_down = [this] { leader_tasks_.Cancel(); };
    leader_tasks_.Spawn(Lead());
    while (leads_) co_await leader_changed_.Wait();
  }
}

}  // namespace rasputin::server
