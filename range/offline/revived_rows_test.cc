// What a recovery changes in the rows of a replica before it goes on alone.

#include "range/offline/revived_rows.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "api/restores/revision_rule.h"
#include "kv/engine/indexed_batch.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/etcd/keyspace_type.h"
#include "kv/format/key.h"
#include "kv/locks/lock_rows.h"
#include "kv/range_state/range_rows.h"
#include "range/replica/range_data.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

class RevivedRowsTest : public testing::Test {
 protected:
  static constexpr uint64_t kDayMs = 86'400'000;
  static constexpr uint64_t kNowMs = api::kRevisionEpochMs + 400 * kDayMs;

  RevivedRowsTest() {
    range_.set_range_id(2);
    range_.set_collection_id(2);
    range_.set_start_key(CollectionPrefix(2));
    kv::IndexedBatch batch(&engine_);
    kv::WriteAppliedState(2, {.index = 9, .term = 3, .version_floor = 50}, &batch);
    EXPECT_TRUE(batch.Commit().ok());
  }

  // Returns the revision at which a keyspace serves after a recovery. A load at `loaded_ms` has
  // raised its term.
  uint64_t Recover(uint64_t revision, uint64_t loaded_ms) {
    range_.set_collection_type(type::v1::COLLECTION_TYPE_ETCD);
    const RangeData data(&range_, 50);
    kv::IndexedBatch batch(&engine_);
    EXPECT_TRUE(kv::SkipKeyspaceRevisions(data.scope(), revision - 1, loaded_ms, &batch).ok());
    EXPECT_TRUE(batch.Commit().ok());
    EXPECT_TRUE(RepairRows(range_, {}, kNowMs, &engine_).ok());
    return kv::ReadKeyspaceState(data.scope(), engine_).value().revision() + api::kRevisionsSkipped;
  }

  RangeDescriptor range_;
  kv::MemoryEngine engine_;
};

TEST_F(RevivedRowsTest, OfATimeSeriesOnlyTheRangesWithItsJournalNeedARepair) {
  range_.set_collection_type(type::v1::COLLECTION_TYPE_TIMESERIES);
  range_.set_end_key(CollectionPrefix(3));
  EXPECT_TRUE(NeedsRepair(range_, {}));
  range_.set_end_key(CollectionPrefix(2) + "m");
  EXPECT_FALSE(NeedsRepair(range_, {}));
}

TEST_F(RevivedRowsTest, AKeyspaceOutrunsALostRestoreButNotALaterOneElsewhere) {
  const uint64_t revision = Recover(5000, /*loaded_ms=*/0);
  EXPECT_GT(revision, api::RevisionAfter(5000, kNowMs - kDayMs, kNowMs - 1));
  EXPECT_LT(revision, api::RevisionAfter(5000, kNowMs - kDayMs, kNowMs + 1));
}

TEST_F(RevivedRowsTest, AKeyspaceThatIsAheadOfTheClockOutrunsALostRestoreToo) {
  const uint64_t named = api::kLuaRevisionMax / 2;
  const uint64_t loaded_ms = kNowMs - kDayMs;
  EXPECT_GT(Recover(named, loaded_ms), api::RevisionAfter(named, loaded_ms, kNowMs));
}

TEST_F(RevivedRowsTest, AKeyEndsOnlyIfItStillHasTheLeaseThatItHasLeft) {
  LeaseRepairs repairs;
  kv::IndexedBatch batch(&engine_);
  for (const uint64_t lease : {7, 8}) {
    storage::v1::LeasedKey& leased = repairs.ended_keys[2].emplace_back();
    leased.set_key(kv::FullKey(2, std::to_string(lease)));
    leased.set_lease_id(7);
    batch.Put(kv::DataKeyOfFull(leased.key()), kv::EncodeRowHeader({40, 0, lease}, 0));
  }
  ASSERT_TRUE(batch.Commit().ok());
  ASSERT_TRUE(RepairRows(range_, repairs, kNowMs, &engine_).ok());
  EXPECT_FALSE(engine_.Get(kv::DataKeyOfFull(kv::FullKey(2, "7"))).value().has_value());
  EXPECT_TRUE(engine_.Get(kv::DataKeyOfFull(kv::FullKey(2, "8"))).value().has_value());
}

TEST_F(RevivedRowsTest, AKeyEndsAlthoughATransactionHasLockedIt) {
  const std::string key = kv::FullKey(2, "job");
  LeaseRepairs repairs;
  storage::v1::LeasedKey& leased = repairs.ended_keys[2].emplace_back();
  leased.set_key(key);
  leased.set_lease_id(7);
  storage::v1::TxnLock lock;
  lock.set_exclusive(true);
  lock.mutable_attempt()->set_client_id(1);
  lock.mutable_vote()->set_version(45);
  kv::LockTable locks;
  kv::IndexedBatch batch(&engine_);
  batch.Put(kv::DataKeyOfFull(key), kv::EncodeRowHeader({40, 0, 7}, 0));
  kv::WriteLock(kv::LockRowKey(key, kv::IdOf(lock.attempt()), 0), lock, &locks, &batch);
  ASSERT_TRUE(batch.Commit().ok());
  ASSERT_TRUE(RepairRows(range_, repairs, kNowMs, &engine_).ok());
  EXPECT_FALSE(engine_.Get(kv::DataKeyOfFull(key)).value().has_value());
}

}  // namespace
}  // namespace rasputin::range
