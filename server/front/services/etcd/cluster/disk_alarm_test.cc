// Tests disk_alarm.h.

#include "server/front/services/etcd/cluster/disk_alarm.h"

#include <gtest/gtest.h>

namespace rasputin::server {
namespace {

TEST(DiskAlarm, ShowsWhenTheVotersWithRoomAreNoMajority) {
  range::RangeDescriptor range;
  for (const int store : {1, 2, 3, 4}) range.add_replicas()->set_store_id(store);
  range.mutable_replicas(3)->set_role(type::v1::REPLICA_ROLE_LEARNER);
  const consensus::StoreId self(1);
  range::Health health;
  health.own.is_disk_full = true;
  health.peers = {{consensus::StoreId(2), {}}, {consensus::StoreId(3), {}}};
  health.peers[consensus::StoreId(4)].is_disk_full = true;
  EXPECT_FALSE(LacksRoomOnDisks(range, self, health));
  health.peers[consensus::StoreId(3)].is_disk_full = true;
  EXPECT_TRUE(LacksRoomOnDisks(range, self, health));
}

TEST(DiskAlarm, AVoterDoesNotCountOnTheRoomOfADeadOne) {
  range::RangeDescriptor range;
  for (const int store : {1, 2, 3}) range.add_replicas()->set_store_id(store);
  range::Health health;
  health.peers[consensus::StoreId(2)].is_disk_full = false;
  EXPECT_FALSE(LacksRoomOnDisks(range, consensus::StoreId(1), health));
  health.peers[consensus::StoreId(2)].is_disk_full = true;
  EXPECT_TRUE(LacksRoomOnDisks(range, consensus::StoreId(1), health));
  EXPECT_FALSE(LacksRoomOnDisks(range, consensus::StoreId(4), health));
}

}  // namespace
}  // namespace rasputin::server
