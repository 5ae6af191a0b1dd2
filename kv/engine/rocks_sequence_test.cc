// Tests that views, ingests and range deletions lose no row in compactions [C-30].

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/sst_file_writer.h>
#include <stdlib.h>

#include <chrono>
#include <deque>
#include <fstream>
#include <map>
#include <memory>
#include <random>
#include <sstream>
#include <string>
#include <thread>
#include <utility>

#include "kv/engine/rocks_engine.h"
#include "kv/engine/rocks_version.h"

namespace rasputin::kv {
namespace {

class RocksSequenceTest : public ::testing::Test {
 protected:
  using Model = std::map<std::string, std::string>;

  static std::string KeyOf(uint64_t n) { return std::to_string(10'000 + n); }

  void SetUp() override {
    options_.path = ::testing::TempDir() + "/sequence_XXXXXX";
    ASSERT_NE(mkdtemp(options_.path.data()), nullptr);
    options_.staging_leaves_free_bytes = 0;
    Reopen();
  }

  void Reopen() {
    engine_.reset();
    engine_ = OpenRocksEngine(options_).value();
  }

  void Put(uint64_t n, const std::string& value) { batch_.Put(KeyOf(n), model_[KeyOf(n)] = value); }
  void Forget(uint64_t begin, uint64_t end) {
    model_.erase(model_.lower_bound(KeyOf(begin)), model_.lower_bound(KeyOf(end)));
  }

  void Flush() {
    absl::Status status;
    while (absl::IsResourceExhausted(status = engine_->Write(batch_))) Pause();
    ASSERT_EQ(status, absl::OkStatus());
    batch_.Clear();
    for (; engine_->UnflushedBytes() > 0; Pause())
      ASSERT_EQ(engine_->StartFlush(), absl::OkStatus());
  }

  // Replaces two neighbouring spans by each `step`-th key.
  void Copy(uint64_t begin, uint64_t end, uint64_t step, const std::string& value) {
    const std::string middle = KeyOf((begin + end) / 2);
    const auto staged = engine_->NewIngest({{KeyOf(begin), middle}, {middle, KeyOf(end)}}).value();
    Forget(begin, end);
    for (uint64_t n = begin; n < end; n += step) {
      ASSERT_EQ(staged->Put(KeyOf(n), model_[KeyOf(n)] = value), absl::OkStatus());
    }
    ASSERT_EQ(engine_->Ingest(staged.get()), absl::OkStatus());
  }

  static void Pause() { std::this_thread::sleep_for(std::chrono::milliseconds(1)); }

  static void ExpectRows(const Engine& engine, const Model& model) {
    Model rows;
    const auto at = engine.NewIterator("", "");
    for (at->Seek(""); at->Valid(); at->Next()) rows[std::string(at->key())] = at->TakeValue();
    ASSERT_EQ(at->status(), absl::OkStatus());
    ASSERT_TRUE(rows == model) << rows.size() << " of " << model.size() << " rows are there";
    for (uint64_t n = 0; n < 200; n += 3) {
      const auto next = model.lower_bound(KeyOf(n));
      at->Seek(KeyOf(n));
      ASSERT_EQ(at->Valid() ? at->key() : "", next == model.end() ? "" : next->first);
      ASSERT_EQ(engine.Get(KeyOf(n)).value().value_or(""), rows[KeyOf(n)]);
    }
  }

  void ExpectRowsAfterACompactionUnderAView() {
    const Model before = model_;
    const std::shared_ptr<const Engine> view = engine_->NewView();
    for (int i = 0; i < 4; ++i) {
      Put(0, "later");
      Put(2000, "later");
      Flush();
    }
    // Only RocksDB's own notes tell of the end of a compaction.
    for (std::string notes; notes.find(" OK, records in") == std::string::npos; Pause()) {
      std::stringstream file;
      file << std::ifstream(options_.path + "/LOG").rdbuf();
      notes = file.str();
    }
    ExpectRows(*engine_, model_);
    ExpectRows(*view, before);
  }

  RocksOptions options_;
  std::unique_ptr<Engine> engine_;
  EngineBatch batch_;
  Model model_;
};

TEST_F(RocksSequenceTest, AViewOfTheFirstFlushLosesNoRow) {
  for (int n = 0; n < 2000; ++n) Put(n, "first");
  Flush();
  ExpectRowsAfterACompactionUnderAView();
}

TEST_F(RocksSequenceTest, AViewOfTheFirstCopyLosesNoRowAfterARestart) {
  Copy(0, 2000, 1, "first");
  Reopen();
  ExpectRowsAfterACompactionUnderAView();
}

TEST_F(RocksSequenceTest, AViewOfTheEmptyEngineLosesNoRow) {
  const std::shared_ptr<const Engine> view = engine_->NewView();
  Copy(0, 2000, 1, "first");
  ExpectRowsAfterACompactionUnderAView();
  ExpectRows(*view, {});
}

TEST_F(RocksSequenceTest, AViewOfTheOnlyTableOfAnOlderProgramLosesNoRow) {
  engine_.reset();
  const std::string path = options_.path + "/staged/flush.sst";
  rocksdb::SstFileWriter writer{rocksdb::EnvOptions(), rocksdb::Options()};
  ASSERT_TRUE(writer.Open(path).ok());
  for (int n = 0; n < 2000; ++n) ASSERT_TRUE(writer.Put(KeyOf(n), model_[KeyOf(n)] = "old").ok());
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(writer.Finish().ok() && OpenDatabase({}, options_.path, &db).ok());
  EXPECT_TRUE(db->IngestExternalFile({path}, {}).ok());
  EXPECT_EQ(db->GetLatestSequenceNumber(), 0u);
  db.reset();
  Reopen();
  ExpectRowsAfterACompactionUnderAView();
}

// The rows of a range lie in distant spans, and those of other ranges lie between them.
TEST_F(RocksSequenceTest, TheSpansOfACopyMayLieAroundARunningCompaction) {
  std::mt19937_64 random(1);
  for (uint64_t round = 0; round < 20 && !HasFailure(); ++round) {
    for (int n = 1000; n < 3000; ++n) Put(n, std::to_string(random()) + std::string(200, 'v'));
    Flush();
    const uint64_t low = 100 - round, high = 5000 + round;
    const auto staged =
        engine_->NewIngest({{KeyOf(low), KeyOf(low) + "z"}, {KeyOf(high), KeyOf(high) + "z"}});
    for (const uint64_t n : {low, high}) {
      ASSERT_EQ(staged.value()->Put(KeyOf(n), model_[KeyOf(n)] = "copied"), absl::OkStatus());
    }
    ASSERT_EQ(engine_->Ingest(staged->get()), absl::OkStatus());
  }
  ExpectRows(*engine_, model_);
}

// --gtest_shuffle with --gtest_repeat tries other seeds.
TEST_F(RocksSequenceTest, ViewsKeepTheirRowsAmidFlushesCopiesAndDeletedSpans) {
  std::mt19937_64 random(GTEST_FLAG_GET(shuffle) ? testing::UnitTest::GetInstance()->random_seed()
                                                 : 1);
  options_.table_bytes = 2 << 10;
  options_.reclaim_bytes_min = 1;
  Reopen();
  std::deque<std::pair<std::shared_ptr<const Engine>, Model>> views;
  for (int step = 0; step < 200 && !HasFailure(); ++step) {
    SCOPED_TRACE(step);
    const uint64_t begin = random() % 200;
    const uint64_t end = begin + 2 + random() % 30;
    std::string value(500, ' ');
    for (char& byte : value) byte = static_cast<char>(random());
    if (random() % 3 == 0) {
      Copy(begin, end, 1 + random() % 4, value);
    } else {
      if (random() % 2 == 0) {
        batch_.DeleteRange(KeyOf(begin), KeyOf(end));
        Forget(begin, end);
      }
      for (uint64_t n = begin + random() % 3; n <= end; n += 1 + random() % 4) Put(n, value);
      const uint64_t deleted = random() % 2 == 0 ? end : random() % 200;
      batch_.Delete(KeyOf(deleted));
      Forget(deleted, deleted + 1);
      Flush();
    }
    ExpectRows(*engine_, model_);
    if (!views.empty() && random() % 6 == 0) {
      ExpectRows(*views.front().first, views.front().second);
      views.pop_front();
    }
    if (random() % 9 == 0) views.emplace_back(engine_->NewView(), model_);
    if (views.empty() && random() % 50 == 0) Reopen();
  }
}

}  // namespace
}  // namespace rasputin::kv
