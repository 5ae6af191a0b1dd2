// Tests purges on a database that compacts nothing by itself.

#include "kv/engine/rocks_purge.h"

#include <gtest/gtest.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/sst_file_writer.h>

#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "kv/engine/rocks_ingest.h"
#include "kv/engine/rocks_version.h"

namespace rasputin::kv {
namespace {

class RocksPurgeTest : public ::testing::Test {
 protected:
  using Model = std::map<std::string, std::string>;
  static constexpr int kKeys = 2000;

  void SetUp() override {
    ASSERT_NE(mkdtemp(path_.data()), nullptr);
    options_.create_if_missing = options_.disable_auto_compactions = true;
    options_.level_compaction_dynamic_level_bytes = true;
    options_.target_file_size_base = 50'000;
    options_.max_bytes_for_level_base = 100'000;
    options_.compression = rocksdb::kNoCompression;
    RocksPurge::Configure(&options_);
    ASSERT_TRUE(OpenDatabase(options_, path_, &db_).ok());
    const rocksdb::ManagedSnapshot counting(db_.get());  // [C-30]
    Ingest(0, 0, 1, /*deletes=*/false);
  }

  static std::string Name(int number) { return std::to_string(10'000 + number); }

  // Adds a table that deletes the span [from, to), and sets or deletes every `step`-th key.
  void Ingest(int from, int to, int step, bool deletes) {
    rocksdb::SstFileWriter writer(rocksdb::EnvOptions(), options_);
    bool ok = writer.Open(path_ + "/new").ok();
    if (from < to) {
      ok &= writer.DeleteRange(Name(from), Name(to)).ok();
      model_.erase(model_.lower_bound(Name(from)), model_.lower_bound(Name(to)));
    }
    for (int i = 0; i < kKeys; i += step) {
      model_[Name(i)] = std::string(500, static_cast<char>('a' + random_() % 3));
      ok &= (deletes ? writer.Delete(Name(i)) : writer.Put(Name(i), model_[Name(i)])).ok();
      if (deletes) model_.erase(Name(i));
    }
    ASSERT_TRUE(ok && writer.Finish().ok() && db_->IngestExternalFile({path_ + "/new"}, {}).ok());
  }

  // Returns the size of all tables afterwards.
  uint64_t PurgeAll() {
    RocksPurge purge(db_.get(), &waits_);
    while (purge.Step()) continue;
    uint64_t bytes = 0;
    db_->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
    return bytes;
  }

  Model Read(const rocksdb::Snapshot* snapshot = nullptr) {
    rocksdb::ReadOptions options;
    options.snapshot = snapshot;
    const std::unique_ptr<rocksdb::Iterator> rows(db_->NewIterator(options));
    Model found;
    for (rows->SeekToFirst(); rows->Valid(); rows->Next()) {
      found[rows->key().ToString()] = rows->value().ToString();
    }
    return found;
  }

  std::string path_ = ::testing::TempDir() + "/purge_XXXXXX";
  rocksdb::Options options_;
  FileWaits waits_;
  std::unique_ptr<rocksdb::DB> db_;
  Model model_;
  std::mt19937 random_{1};
};

TEST_F(RocksPurgeTest, FreesScatteredRowsAndSpans) {
  const uint64_t whole = PurgeAll();
  Ingest(0, 0, 2, /*deletes=*/true);
  EXPECT_LT(PurgeAll(), whole * 6 / 10);
  Ingest(0, kKeys, kKeys, /*deletes=*/false);
  EXPECT_LT(PurgeAll(), whole / 10);
  EXPECT_TRUE(Read() == model_);
}

TEST_F(RocksPurgeTest, RewritesOnlyOneTableOfACopy) {
  if (!kRocksDbIngestsSeveralTables) GTEST_SKIP() << "with this RocksDB, a copy is one table";
  RocksIngest copy(options_, path_ + "/copy", /*leave_free_bytes=*/0, {{Name(0), Name(kKeys)}});
  model_.clear();
  for (int i = 1; i < kKeys; i += 2) {
    ASSERT_TRUE(copy.Put(Name(i), model_[Name(i)] = std::string(1000, 'x')).ok());
  }
  const uint64_t sequence = db_->GetLatestSequenceNumber();
  ASSERT_TRUE(copy.Finish().ok() && IngestTables(copy.tables(), db_.get()).ok());
  const auto tables_of_copy = [this, sequence] {
    std::vector<rocksdb::LiveFileMetaData> tables;
    db_->GetLiveFilesMetaData(&tables);
    std::set<uint64_t> numbers;
    for (const auto& table : tables) {
      if (table.largest_seqno > sequence) numbers.insert(table.file_number);
    }
    return numbers;
  };
  const std::set<uint64_t> before = tables_of_copy();
  ASSERT_GT(before.size(), 10u);
  Ingest(0, 50, kKeys, /*deletes=*/true);
  PurgeAll();
  std::set<uint64_t> rewritten = before;
  for (const uint64_t number : tables_of_copy()) rewritten.erase(number);
  EXPECT_EQ(rewritten.size(), 1u);
  EXPECT_TRUE(Read() == model_);
}

TEST_F(RocksPurgeTest, ChangesNeitherTheNewestRowsNorThoseOfASnapshot) {
  const auto below = [this](int end) { return static_cast<int>(random_() % end); };
  std::optional<rocksdb::ManagedSnapshot> snapshot(db_.get());
  Model seen = model_;
  for (int round = 0; round < 40; ++round) {
    Ingest(below(kKeys), below(kKeys), 1 + below(7), /*deletes=*/below(3) == 0);
    if (below(2) == 0) {
      snapshot.emplace(db_.get());
      seen = model_;
    }
    PurgeAll();
    ASSERT_TRUE(Read() == model_) << round;
    ASSERT_TRUE(Read(snapshot->snapshot()) == seen) << round;
  }
}

}  // namespace
}  // namespace rasputin::kv
