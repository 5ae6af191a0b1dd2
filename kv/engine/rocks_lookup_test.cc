// Tests which lookups search the tables after refusals, over a database that counts its searches.

#include "kv/engine/rocks_lookup.h"

#include <gtest/gtest.h>
#include <rocksdb/utilities/stackable_db.h>
#include <rocksdb/version.h>

#include <string>

#include "kv/engine/no_wait.h"
#include "kv/engine/rocks_caches.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"

namespace rasputin::kv {
namespace {

// Every key has the value "row". Like RocksDB at times, it hides a refusal behind "not found".
class SearchCountingDb final : public rocksdb::StackableDB {
 public:
  SearchCountingDb() : StackableDB(static_cast<rocksdb::DB*>(nullptr)) {}

  rocksdb::ColumnFamilyHandle* DefaultColumnFamily() const override { return nullptr; }
  using StackableDB::Get;
  rocksdb::Status Get(const rocksdb::ReadOptions& /*options*/,
                      rocksdb::ColumnFamilyHandle* /*family*/, const rocksdb::Slice& /*key*/,
                      rocksdb::PinnableSlice* value
#if ROCKSDB_MAJOR > 7
                      ,
                      std::string* /*timestamp*/
#endif
                      ) override {
    ++searches;
    if (is_cold && NoWait::active()) {
      NoWait::Refuse();
      ReadWatch::ReportUnreadable(rocksdb::Status::IOError(kNotInMemory));
      return rocksdb::Status::NotFound();
    }
    value->PinSelf("row");
    return rocksdb::Status::OK();
  }

  bool is_cold = true;
  int searches = 0;
};

class RocksLookupTest : public ::testing::Test {
 protected:
  // Returns how many of `count` lookups under NoWait were refused. The others must be right.
  int RefusalsAmong(int count) {
    int refusals = 0;
    for (int i = 0; i < count; ++i) {
      const NoWait no_wait;
      const RowCache::Result row = lookup_.Get("key");
      EXPECT_TRUE(no_wait.refused() ? absl::IsUnavailable(row.status())
                                    : row.ok() && *row == "row");
      refusals += no_wait.refused();
    }
    return refusals;
  }

  SearchCountingDb db_;
  const RocksCaches caches_{1 << 20, {}};
  const RocksLookup lookup_{&db_, &caches_};
};

TEST_F(RocksLookupTest, SearchesOnlyOnceInSixteenAfterManyRefusals) {
  EXPECT_EQ(RefusalsAmong(17), 17);
  EXPECT_EQ(db_.searches, 17);
  EXPECT_EQ(RefusalsAmong(160), 160);
  EXPECT_EQ(db_.searches, 27);
}

TEST_F(RocksLookupTest, OneSuccessEndsTheSkipping) {
  RefusalsAmong(17);
  db_.is_cold = false;
  EXPECT_EQ(RefusalsAmong(16), 15);
  EXPECT_EQ(RefusalsAmong(100), 0);
}

TEST_F(RocksLookupTest, ALookupThatMayWaitIsNeverSkipped) {
  RefusalsAmong(17);
  EXPECT_EQ(lookup_.Get("key").value(), "row");
}

TEST_F(RocksLookupTest, ASkippedBatchRefusesEachKey) {
  RefusalsAmong(17);
  const NoWait no_wait;
  const auto rows = lookup_.GetMany({"a", "b", "c"});
  ASSERT_EQ(rows.size(), 3u);
  for (const RowCache::Result& row : rows) EXPECT_TRUE(absl::IsUnavailable(row.status()));
  EXPECT_TRUE(no_wait.refused());
  EXPECT_EQ(db_.searches, 17);
}

}  // namespace
}  // namespace rasputin::kv
