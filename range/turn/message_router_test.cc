// Tests message_router.h without a Store around it.

#include "range/turn/message_router.h"

#include <gtest/gtest.h>

#include "range/replica/replica.h"
#include "range/testing/snapshot_bench.h"

namespace rasputin::range {
namespace {

using consensus::AppendRequest;
using consensus::Index;
using consensus::Message;
using consensus::ProbeRequest;
using consensus::SnapshotAck;
using consensus::SnapshotStatus;

class MessageRouterTest : public SnapshotBench {
 protected:
  MessageRouter router{log.get(), &replicas, &outbox,  &tombstones, &absorbed,
                       &removals, &checks,   &unknown, &incoming,   &outgoing};
};

TEST_F(MessageRouterTest, KeepsAMessageUntilItsReplicaHasStarted) {
  router.Step(now, {From(2, 5, AppendOfOneEntry())});
  Replica* replica = AddFollower(Range(5, "a", "m"));
  router.DeliverEarly(now, RangeId(5));
  EXPECT_EQ(replica->group().core().last_index(), Index(2));
  EXPECT_TRUE(replica->awake);
}

TEST_F(MessageRouterTest, DropsMessagesFromForgottenOrWrongStores) {
  AddFollower(Range(5, "a", "m"));
  Message wrong_store = From(2, 5, ProbeRequest{});
  wrong_store.from_store = StoreId(3);
  router.Step(now, {wrong_store, From(kForgottenStore, 5, ProbeRequest{})});
  EXPECT_FALSE(replicas.HasAwake());
}

TEST_F(MessageRouterTest, AMessageForANewerReplicaRemovesTheOldOne) {
  AddFollower(Range(5, "a", "m"));
  Message message = From(2, 5, AppendRequest{});
  message.to = ReplicaId(4);
  router.Step(now, {message});
  EXPECT_TRUE(removals.IsScheduled(RangeId(5)));
}

TEST_F(MessageRouterTest, AsksForNoSnapshotWhileOneArrives) {
  router.Step(now, {From(2, 5, ChunksOf(Range(5, "a", "m"))[0]), From(2, 5, AppendRequest{})});
  EXPECT_EQ(TakeOnly<SnapshotAck>().status, SnapshotStatus::kReceiving);
}

}  // namespace
}  // namespace rasputin::range
