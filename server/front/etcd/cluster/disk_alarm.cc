// See disk_alarm.h.

#include "server/front/etcd/cluster/disk_alarm.h"

namespace rasputin::server {

bool LacksRoomOnDisks(const range::RangeDescriptor& range, consensus::StoreId self,
                      const range::Health& health) {
  int voters = 0;
  int full = 0;
  for (const auto& member : range.replicas()) {
    if (!range::IsVoter(member)) continue;
    const consensus::StoreId store(member.store_id());
    ++voters;
    if ((store == self ? health.own : health.OfPeer(store)).is_disk_full) ++full;
  }
  return full > 0 && 2 * (voters - full) <= voters;
}

}  // namespace rasputin::server
