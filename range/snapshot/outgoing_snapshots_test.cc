// Tests outgoing_snapshots.h without a Store around it.

#include "range/snapshot/outgoing_snapshots.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "range/testing/snapshot_bench.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::SnapshotAck;
using consensus::SnapshotChunk;
using consensus::SnapshotStatus;

class OutgoingSnapshotsTest : public SnapshotBench {
 protected:
  void SetUp() override {
    AddFollower(Range(5, "a", "m"));
    options.snapshots_max = 1;
    outgoing.Enqueue(RangeId(5), ReplicaId(2));
    outgoing.Enqueue(RangeId(5), ReplicaId(3));
    outgoing.BeginTransfers(now);
    ASSERT_TRUE(outgoing.PumpTransfers(now).ok());
  }
};

TEST_F(OutgoingSnapshotsTest, AQueuedTransferBeginsWhenAnotherEnds) {
  EXPECT_EQ(outgoing.begun_count(), 1u);
  const uint64_t id = TakeOnly<SnapshotChunk>().snapshot_id;
  outgoing.OnAck(now, From(2, 5, SnapshotAck{id, 0, SnapshotStatus::kInstalled}));
  ASSERT_TRUE(outgoing.PumpTransfers(now).ok());
  outgoing.BeginTransfers(now);
  EXPECT_EQ(outgoing.sent_count(), 1u);
  EXPECT_EQ(outgoing.begun_count(), 2u);
}

TEST_F(OutgoingSnapshotsTest, OnlyAnAcceptedSnapshotHoldsTheLogBack) {
  const auto header = TakeOnly<SnapshotChunk>();
  EXPECT_FALSE(outgoing.receivers().NeededAfter(RangeId(5)).has_value());
  outgoing.OnAck(now, From(2, 5, SnapshotAck{header.snapshot_id, 1, SnapshotStatus::kReceiving}));
  ASSERT_TRUE(outgoing.PumpTransfers(now).ok());
  EXPECT_EQ(outgoing.receivers().NeededAfter(RangeId(5)), header.position.index);
}

TEST_F(OutgoingSnapshotsTest, RowsLeaveWhenTheirJobHasEnded) {
  const uint64_t id = TakeOnly<SnapshotChunk>().snapshot_id;
  EXPECT_FALSE(readers.HasDone()) << "rows were read before the header was accepted";
  outgoing.OnAck(now, From(2, 5, SnapshotAck{id, 1, SnapshotStatus::kReceiving}));
  ASSERT_TRUE(outgoing.PumpTransfers(now).ok());
  EXPECT_TRUE(TakeSent().empty());
  FinishJobs();
  ASSERT_TRUE(outgoing.PumpTransfers(now).ok());
  const auto sent = TakeSent();
  ASSERT_EQ(sent.size(), 2u);
  EXPECT_TRUE(std::get<SnapshotChunk>(sent[1].body).last);
}

TEST_F(OutgoingSnapshotsTest, DroppingAReplicaEndsItsTransfers) {
  Drop(5);
  EXPECT_EQ(outgoing.NextDeadline(), Instant::max());
}

}  // namespace
}  // namespace rasputin::range
