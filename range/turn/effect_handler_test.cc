// Tests effect_handler.h without a Store around it.

#include "range/turn/effect_handler.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "range/testing/snapshot_bench.h"

namespace rasputin::range {
namespace {

class EffectHandlerTest : public SnapshotBench {
 protected:
  MessageRouter router{log.get(), &replicas, &outbox,  &tombstones, &absorbed,
                       &removals, &checks,   &unknown, &incoming,   &outgoing};
  EffectHandler effects{ports.observer, &replicas, &peers,    &absorbed, &starter,
                        &removals,      &checks,   &incoming, &router};
};

TEST_F(EffectHandlerTest, ASplitReportsBothHalvesAndCreatesTheChild) {
  ASSERT_TRUE(
      effects
          .Handle(now, SplitEffect{AddLoneLeader()->descriptor(), Range(6, "m", "z"), ReplicaId(1)})
          .ok());
  EXPECT_EQ(observed, (std::vector<std::string>{"leads 5", "holds 6"}));
  EXPECT_TRUE(starter.IsPending(RangeId(6)));
}

TEST_F(EffectHandlerTest, AMergeDropsTheRightReplicaAndItsTransferButKeepsItsLog) {
  AddFollower(Range(6, "m", "z"));
  incoming.OnChunk(now, From(2, 6, ChunksOf(Range(6, "m", "z"))[0]));
  EXPECT_TRUE(incoming.IsReceiving(now, RangeId(6)));
  ASSERT_TRUE(effects.Handle(now, MergeEffect{MergedRange(), MergeRecord()}).ok());
  EXPECT_EQ(observed, (std::vector<std::string>{"removed 6", "holds 5"}));
  EXPECT_FALSE(incoming.IsReceiving(now, RangeId(6)));
  EXPECT_TRUE(HasLog(6));
}

TEST_F(EffectHandlerTest, AReplicaThatLeftIsRemovedAfterALease) {
  AddFollower(Range(5, "a", "m"));
  ASSERT_TRUE(
      effects.Handle(now, MembershipEffect{Range(5, "a", "m"), Range(5, "a", "m", {2, 3}, 2)})
          .ok());
  EXPECT_EQ(removals.NextDeadline(), now.boot + kLease);
}

}  // namespace
}  // namespace rasputin::range
