// Tests group_runner.h without a Store around it.

#include "range/turn/group_runner.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "range/testing/snapshot_bench.h"
#include "range/turn/effect_handler.h"
#include "range/turn/message_router.h"
#include "range/types/request.h"

namespace rasputin::range {
namespace {

class GroupRunnerTest : public SnapshotBench {
 protected:
  void ReceiveEntry(const RangeDescriptor& descriptor) {
    AddFollower(descriptor);
    router.Step(now, {From(2, descriptor.range_id(), AppendOfOneEntry())});
  }

  MessageRouter router{log.get(), &replicas, &outbox,  &tombstones, &absorbed,
                       &removals, &checks,   &unknown, &incoming,   &outgoing};
  ReplicaTimers timers{&options, &replicas};
  LogTruncator truncator{&options,  ports.engine, log.get(), &leases,
                         &replicas, &absorbed,    &outgoing, opened_at};
  ReadServer reads{ports.clock, &replicas, &outbox};
  EffectHandler effects{ports.observer, &replicas, &peers,    &absorbed, &starter,
                        &removals,      &checks,   &incoming, &router};
  Applier applier{ports.engine, &batch,       ports.observer, &replicas,
                  &outbox,      &merge_waits, &truncator,     &effects};
  GroupRunner groups{options.lease_duration,
                     log.get(),
                     ports.observer,
                     &replicas,
                     &outbox,
                     &timers,
                     &applier,
                     &reads,
                     &truncator,
                     &outgoing};
};

TEST_F(GroupRunnerTest, AcknowledgesEntriesOfAllGroupsAfterOneSync) {
  ReceiveEntry(Range(5, "a", "m"));
  ReceiveEntry(Range(6, "m", "z"));
  const uint64_t syncs = log->stats().syncs;
  ASSERT_TRUE(groups.RunAwake(now).ok());
  EXPECT_EQ(TakeSent().size(), 0u);
  groups.OnLogDurable(now, SyncLog());
  ASSERT_TRUE(groups.RunAwake(now).ok());
  EXPECT_EQ(TakeSent().size(), 2u);
  EXPECT_EQ(log->stats().syncs, syncs + 1);
  EXPECT_EQ(observed, (std::vector<std::string>{"store 2 leads 5", "store 2 leads 6"}));
}

TEST_F(GroupRunnerTest, ForgetsTheAppendsOfADroppedReplica) {
  ReceiveEntry(Range(5, "a", "m"));
  ASSERT_TRUE(groups.RunAwake(now).ok());
  Drop(5);
  groups.OnLogDurable(now, SyncLog());
  EXPECT_FALSE(replicas.HasAwake());
  EXPECT_EQ(TakeSent().size(), 0u);
}

}  // namespace
}  // namespace rasputin::range
