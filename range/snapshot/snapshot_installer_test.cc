// Tests snapshot_installer.h without a Store around it.

#include "range/snapshot/snapshot_installer.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "kv/range_state/range_snapshot.h"
#include "range/snapshot/snapshot_format.h"
#include "range/snapshot/snapshot_receiver.h"
#include "range/testing/snapshot_bench.h"
#include "range/types/request.h"

namespace rasputin::range {
namespace {

using consensus::Index;
using consensus::SnapshotAck;
using consensus::SnapshotChunk;
using consensus::SnapshotStatus;

class SnapshotInstallerTest : public SnapshotBench {
 protected:
  void SetUp() override {
    const RangeDescriptor descriptor = Range(5, "a", "m");
    const std::vector<SnapshotChunk> chunks = ChunksOf(descriptor);
    staged.envelope = From(2, 5, SnapshotAck{chunks[0].snapshot_id, 0, SnapshotStatus::kInstalled});
    *staged.header.mutable_range() = descriptor;
    staged.applied = kSnapshotState;
    staged.receiver = std::make_unique<SnapshotReceiver>(chunks[0], now.boot);
    const kv::RangeBounds bounds = BoundsOf(descriptor);
    staged.writer =
        kv::RangeSnapshotWriter::Begin(bounds, kv::SpansOf(bounds), {}, &engine).value();
    for (size_t i = 1; i + 1 < chunks.size(); ++i) {
      ASSERT_TRUE(staged.writer->Add(std::string(chunks[i].data)).ok());
    }
    ASSERT_TRUE(staged.writer->Finish().ok());
  }

  StagedSnapshot staged;
};

TEST_F(SnapshotInstallerTest, SyncsTheHardStateBeforeTheRowsAndTheLogStartBeforeTheAck) {
  EXPECT_FALSE(installer.Install(now, log->durable(), &staged).value());
  EXPECT_TRUE(kv::ListDescriptors(engine)->empty());
  EXPECT_TRUE(installer.Install(now, SyncLog(), &staged).value());
  EXPECT_EQ(log->Start(RangeId(5)).index, Index(kSnapshotState.index));
  EXPECT_EQ(TakeSent().size(), 0u);
  starter.StartNext(now, SyncLog(), RangeId());
  EXPECT_EQ(TakeOnly<SnapshotAck>().status, SnapshotStatus::kInstalled);
}

TEST_F(SnapshotInstallerTest, KeepsTheOldReplicaWhileTheDiskIsFull) {
  AddFollower(Range(5, "a", "m"));
  engine.FailWrites(absl::ResourceExhaustedError("full"));
  EXPECT_FALSE(installer.Install(now, log->durable(), &staged).value());
  EXPECT_GT(installer.retry_at(), now.boot);
  EXPECT_EQ(replicas.Find(RangeId(5))->applied(), Index(1));
}

}  // namespace
}  // namespace rasputin::range
