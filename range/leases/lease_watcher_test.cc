// Tests lease_watcher.h without a Store around it.

#include "range/leases/lease_watcher.h"

#include <gtest/gtest.h>

#include <vector>

#include "range/replica/replica.h"
#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

class LeaseWatcherTest : public ReplicaBench {
 protected:
  LeaseWatcher watcher{&leases, &replicas, opened_at};
};

TEST_F(LeaseWatcherTest, WakesOnlyLeadersWhenSupportEnds) {
  watcher.OnUpdates(now, {SupportBy(2)});
  Replica* leader = AddLoneLeader();
  AddFollower(Range(6, "m", "z"));
  watcher.WakeEndedLeases(now);
  EXPECT_FALSE(replicas.HasAwake());
  EXPECT_EQ(watcher.NextDeadline(), now.boot + kLease);
  Advance(kLease);
  watcher.WakeEndedLeases(now);
  EXPECT_EQ(replicas.TakeAwake(), std::vector<Replica*>{leader});
}

TEST_F(LeaseWatcherTest, ARenewalWakesNobody) {
  watcher.OnUpdates(now, {SupportBy(2)});
  AddLoneLeader();
  Advance(kLease / 2);
  watcher.OnUpdates(now, {SupportBy(2)});
  EXPECT_FALSE(replicas.HasAwake());
}

TEST_F(LeaseWatcherTest, AJumpOfTheWallClockSuspendsSupport) {
  watcher.OnUpdates(now, {SupportBy(2)});
  Advance(kLease / 2);
  watcher.WatchWallClock(now);
  EXPECT_FALSE(leases.SupportFrom(StoreId(2)).until.EndedForHolder(now));
  now.wall_us += 60'000;
  watcher.WatchWallClock(now);
  EXPECT_TRUE(leases.SupportFrom(StoreId(2)).until.EndedForHolder(now));
}

TEST_F(LeaseWatcherTest, ALapseOfSupportThatIsStillHeldWakesNobody) {
  consensus::lease::LeaseUpdate update = SupportBy(2);
  update.support.until = consensus::DualInstant::At(now).Plus(kLease / 8);
  watcher.OnUpdates(now, {update});
  AddLoneLeader();
  Advance(kLease / 2);
  watcher.WakeEndedLeases(now);
  EXPECT_FALSE(replicas.HasAwake());
  EXPECT_EQ(watcher.ListSupporting(now), std::vector<StoreId>{StoreId(2)});
}

}  // namespace
}  // namespace rasputin::range
