// Tests snapshot_installer.h without a Store around it.

#include "range/snapshot/snapshot_installer.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "consensus/log/shared_log.h"
#include "kv/range_state/range_rows.h"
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
using consensus::Term;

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

// [H-19] The position is of term 1, and may have been committed only in the sender's term.
TEST_F(SnapshotInstallerTest, SyncsTheSendersTermBeforeItReplacesTheRowsOfAReplica) {
  Replica* old = AddFollower(Range(5, "a", "m"));
  staged.envelope.term = Term(3);
  EXPECT_FALSE(installer.Install(now, log->durable(), &staged).value());
  EXPECT_EQ(kv::ReadAppliedState(5, engine)->value().index, 1u);
  EXPECT_EQ(old->group().core().term(), Term(3));
  ASSERT_TRUE(installer.Install(now, SyncLog(), &staged).value());

  // A crash at this point finds the new rows, but not the record of the log's new start.
  consensus::log::LogOptions reopened;
  reopened.store = StoreId(1);
  reopened.segment_bytes = reopened.reserve_bytes = 1 << 20;
  const auto disk = directory.Clone();
  consensus::log::Recovered after_crash;
  ASSERT_TRUE(consensus::log::SharedLog::Open(reopened, disk.get(), &after_crash).ok());
  EXPECT_EQ(after_crash.ranges[RangeId(5)].start.index, Index(1));
  EXPECT_EQ(after_crash.ranges[RangeId(5)].hard_state.term, Term(3));

  starter.StartNext(now, SyncLog(), RangeId());
  EXPECT_EQ(replicas.Find(RangeId(5))->group().core().term(), Term(3));
}

TEST_F(SnapshotInstallerTest, KeepsTheOldReplicaWhileTheDiskIsFull) {
  AddFollower(Range(5, "a", "m"));
  engine.FailWrites(absl::ResourceExhaustedError("full"));
  EXPECT_FALSE(installer.Install(now, log->durable(), &staged).value());
  EXPECT_FALSE(installer.Install(now, SyncLog(), &staged).value());
  EXPECT_GT(installer.retry_at(), now.boot);
  EXPECT_EQ(replicas.Find(RangeId(5))->applied(), Index(1));
}

}  // namespace
}  // namespace rasputin::range
