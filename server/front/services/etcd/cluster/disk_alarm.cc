// See disk_alarm.h.

#include "server/front/services/etcd/cluster/disk_alarm.h"

namespace rasputin::server {

bool LacksRoomOnDisks(const range::RangeDescriptor& range, consensus::StoreId self,
                      const range::Health& health) {
  bool is_voter = false;
  int voters = 0;
  int full = 0;
  int silent = 0;
  for (const auto& member : range.replicas()) {
    if (!range::IsVoter(member)) continue;
    const consensus::StoreId store(member.store_id());
    ++voters;
    is_voter |= store == self;
    if ((store == self ? health.own : health.OfPeer(store)).is_disk_full) ++full;
    if (store != self && !health.peers.contains(store)) ++silent;
  }
  // Only a voter is sure to hear from all others that are alive.
  const int with_room = voters - full - (is_voter ? silent : 0);
  return full > 0 && 2 * with_room <= voters;
}

}  // namespace rasputin::server
