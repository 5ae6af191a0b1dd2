// Tests incoming_snapshots.h without a Store around it.

#include "range/snapshot/incoming_snapshots.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "range/testing/snapshot_bench.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::SnapshotAck;
using consensus::SnapshotChunk;
using consensus::SnapshotStatus;

class IncomingSnapshotsTest : public SnapshotBench {
 protected:
  SnapshotStatus Deliver(uint64_t sender, const SnapshotChunk& chunk) {
    incoming.OnChunk(now, From(sender, 5, chunk));
    FinishJobs();
    return LastAck().status;
  }
  SnapshotAck LastAck() {
    const std::vector<consensus::Message> sent = TakeSent();
    return std::get<SnapshotAck>(sent.at(sent.size() - 1).body);
  }

  const std::vector<SnapshotChunk> chunks = ChunksOf(Range(5, "a", "m"));
};

TEST_F(IncomingSnapshotsTest, ATransferMustBeginWithAValidHeader) {
  EXPECT_EQ(Deliver(2, chunks[1]), SnapshotStatus::kLost);
  EXPECT_EQ(Deliver(2, SnapshotChunk{}), SnapshotStatus::kRefused);
}

TEST_F(IncomingSnapshotsTest, AnotherSenderTakesOverOnlyFromASilentOne) {
  EXPECT_EQ(Deliver(2, chunks[0]), SnapshotStatus::kReceiving);
  EXPECT_EQ(Deliver(3, chunks[0]), SnapshotStatus::kBusy);
  Advance(2 * kLease);
  EXPECT_EQ(Deliver(3, chunks[0]), SnapshotStatus::kReceiving);
}

TEST_F(IncomingSnapshotsTest, WaitsForTheLogWithoutADeadlineAndAgainAfterARemoval) {
  for (const SnapshotChunk& chunk : chunks) Deliver(2, chunk);
  ASSERT_TRUE(incoming.InstallComplete(now, log->durable()).ok());
  EXPECT_EQ(incoming.NextDeadline(log->durable()), Instant::max());
  incoming.OnLogRemoved(RangeId(5));
  ASSERT_TRUE(incoming.InstallComplete(now, SyncLog()).ok());
  EXPECT_EQ(installer.installed_count(), 0u);
  ASSERT_TRUE(incoming.InstallComplete(now, SyncLog()).ok());
  EXPECT_EQ(installer.installed_count(), 1u);
}

TEST_F(IncomingSnapshotsTest, AcknowledgesAndInstallsOnlyWhatItsJobsHaveStaged) {
  for (const SnapshotChunk& chunk : chunks) incoming.OnChunk(now, From(2, 5, chunk));
  EXPECT_EQ(LastAck().next_sequence, 1u);
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(incoming.InstallComplete(now, SyncLog()).ok());
  EXPECT_EQ(installer.installed_count(), 0u);
  FinishJobs();
  EXPECT_EQ(LastAck().next_sequence, chunks.size());
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(incoming.InstallComplete(now, SyncLog()).ok());
  EXPECT_EQ(installer.installed_count(), 1u);
}

TEST_F(IncomingSnapshotsTest, AJobOfAnEndedTransferDoesNotCountForTheNextOne) {
  for (const SnapshotChunk& chunk : chunks) incoming.OnChunk(now, From(2, 5, chunk));
  incoming.Cancel(RangeId(5));
  incoming.OnChunk(now, From(3, 5, chunks[0]));
  FinishJobs();
  EXPECT_EQ(LastAck().next_sequence, 1u);
}

TEST_F(IncomingSnapshotsTest, WaitsForAFlushOutsideOfTheTurnButNotForEver) {
  kv::EngineBatch rows;
  rows.Put("z", std::string(2 << 20, 'v'));
  ASSERT_TRUE(engine.Write(rows).ok());
  for (const SnapshotChunk& chunk : chunks) Deliver(2, chunk);
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(incoming.InstallComplete(now, SyncLog()).ok());
  EXPECT_EQ(installer.installed_count(), 0u);
  EXPECT_GT(incoming.NextDeadline(log->durable()), now.boot);
  Advance(kLease / 4);
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(incoming.InstallComplete(now, SyncLog()).ok());
  EXPECT_EQ(installer.installed_count(), 1u);
}

TEST_F(IncomingSnapshotsTest, ATransferBeginsAnewIfTheEngineHasLostItsRows) {
  for (const SnapshotChunk& chunk : chunks) Deliver(2, chunk);
  ASSERT_TRUE(incoming.InstallComplete(now, log->durable()).ok());
  engine.FailWrites(absl::AbortedError("the rows must be staged anew"));
  ASSERT_TRUE(incoming.InstallComplete(now, SyncLog()).ok());
  EXPECT_EQ(installer.installed_count(), 0u);
  EXPECT_EQ(Deliver(2, chunks.back()), SnapshotStatus::kLost);
}

TEST_F(IncomingSnapshotsTest, DiscardsACompleteSnapshotThatIsNoLongerAdmitted) {
  for (const SnapshotChunk& chunk : chunks) Deliver(2, chunk);
  AddLoneLeader();
  ASSERT_TRUE(incoming.InstallComplete(now, SyncLog()).ok());
  EXPECT_EQ(installer.installed_count(), 0u);
  EXPECT_FALSE(incoming.IsReceiving(now, RangeId(5)));
}

}  // namespace
}  // namespace rasputin::range
