// Tests that every read of a damaged engine is either correct and complete or gives DATA_LOSS. The
// engines have range deletions and several levels with several tables each.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "kv/engine/rocks_engine.h"
#include "kv/engine/rocks_read_watch.h"

namespace rasputin::kv {
namespace {

namespace fs = std::filesystem;

using Rows = std::map<std::string, std::string>;

std::string Key(int n) { return "key" + std::to_string(100'000 + n); }

class RocksDamageTest : public ::testing::Test {
 protected:
  RocksDamageTest() {
    std::string parent = ::testing::TempDir() + "/damage_XXXXXX";
    EXPECT_NE(mkdtemp(parent.data()), nullptr);
    options_.path = parent + "/engine";
    options_.memtable_bytes = 64 << 10;
    options_.table_bytes = 16 << 10;
    options_.block_cache_bytes = 64 << 10;
    options_.open_tables_max = 20;
    options_.flush_on_close = false;
  }

  std::unique_ptr<Engine> Open() {
    absl::StatusOr<std::unique_ptr<Engine>> engine = OpenRocksEngine(options_);
    EXPECT_TRUE(engine.ok()) << engine.status();
    return *std::move(engine);
  }

  // Makes random writes and records the expected rows in `rows_`.
  void Fill() {
    const std::unique_ptr<Engine> engine = Open();
    for (int i = 0; i < 20'000; ++i) {
      EngineBatch batch;
      const int n = static_cast<int>(random_() % 5000);
      if (i % 500 == 499) {
        const int end = n + 1 + static_cast<int>(random_() % 50);
        batch.DeleteRange(Key(n), Key(end));
        rows_.erase(rows_.lower_bound(Key(n)), rows_.lower_bound(Key(end)));
      } else {
        std::string value(100, '\0');
        for (char& c : value) c = static_cast<char>(random_());
        batch.Put(Key(n), value);
        rows_[Key(n)] = std::move(value);
      }
      absl::Status written = engine->Write(batch);
      while (absl::IsResourceExhausted(written)) written = engine->Write(batch);
      ASSERT_TRUE(written.ok()) << written;
    }
    EngineBatch last;
    last.Put("last", "1");
    absl::Status written = engine->Write(last);
    while (absl::IsResourceExhausted(written)) written = engine->Write(last);
    ASSERT_TRUE(written.ok()) << written;
    rows_["last"] = "1";
    do {
      ASSERT_TRUE(engine->StartFlush().ok());
    } while (!engine->GetPersisted("last")->has_value());
  }

  std::vector<std::string> Tables() const {
    std::vector<std::string> tables;
    for (const auto& entry : fs::directory_iterator(options_.path)) {
      if (entry.path().extension() == ".sst") tables.push_back(entry.path().string());
    }
    std::sort(tables.begin(), tables.end());
    return tables;
  }

  // Copies the engine's directory for Restore.
  void BackUp() { fs::copy(options_.path, BackupPath(), fs::copy_options::recursive); }
  void Restore() {
    fs::remove_all(options_.path);
    fs::copy(BackupPath(), options_.path, fs::copy_options::recursive);
  }
  std::string BackupPath() const { return options_.path + ".kept"; }

  static void Flip(const std::string& path, uint64_t offset, int bit) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    file.seekg(static_cast<std::streamoff>(offset));
    const int byte = file.get();
    file.seekp(static_cast<std::streamoff>(offset));
    file.put(static_cast<char>(byte ^ (1 << bit)));
  }

  // Reads all rows and seeks again now and then, as a paged scan does. Every row must be correct.
  // Returns true if the scan was complete, and false if it ended with DATA_LOSS.
  bool ScanIsWhole(const Engine& engine) {
    std::unique_ptr<EngineIterator> rows = engine.NewIterator("", "");
    auto expected = rows_.begin();
    int passed = 0;
    for (rows->Seek(""); rows->Valid(); rows->Next(), ++expected) {
      if (expected == rows_.end() || rows->key() != absl::string_view(expected->first) ||
          rows->value() != absl::string_view(expected->second)) {
        ADD_FAILURE() << "a wrong row: " << rows->key();
        return false;
      }
      if (++passed % 1000 != 0) continue;
      const std::string at(rows->key());
      rows->Seek(at);
      if (!rows->Valid()) break;
    }
    if (rows->status().ok()) {
      EXPECT_TRUE(expected == rows_.end()) << "short, from " << expected->first << " on";
      return true;
    }
    EXPECT_TRUE(absl::IsDataLoss(rows->status())) << rows->status();
    return false;
  }

  void ExpectRightLookups(const Engine& engine, int count) {
    for (int i = 0; i < count; ++i) {
      const std::string key = Key(static_cast<int>(random_() % 5000));
      const absl::StatusOr<std::optional<std::string>> value = engine.Get(key);
      if (!value.ok()) {
        EXPECT_TRUE(absl::IsDataLoss(value.status())) << value.status();
        continue;
      }
      const auto expected = rows_.find(key);
      EXPECT_EQ(value->value_or("(none)"), expected == rows_.end() ? "(none)" : expected->second);
    }
  }

  RocksOptions options_;
  Rows rows_;
  std::mt19937_64 random_{1};
};

TEST_F(RocksDamageTest, AScanOverATableWhoseFirstBlockIsDamagedSaysSo) {
  Fill();
  const std::vector<std::string> tables = Tables();
  ASSERT_GT(tables.size(), 12u) << "not several levels of several tables";
  BackUp();
  for (size_t i = 0; i < tables.size(); i += 3) {
    const std::string& table = tables[i];
    Flip(table, 10, 3);
    if (absl::StatusOr<std::unique_ptr<Engine>> engine = OpenRocksEngine(options_); engine.ok()) {
      EXPECT_FALSE(ScanIsWhole(**engine)) << table;
      // A second iterator of the same engine must report the damage too.
      EXPECT_FALSE(ScanIsWhole(**engine)) << table;
    } else {
      EXPECT_TRUE(absl::IsDataLoss(engine.status())) << engine.status();
    }
    Restore();  // Compactions may have replaced the table.
  }
  EXPECT_TRUE(ScanIsWhole(*Open()));
}

TEST_F(RocksDamageTest, AfterAnyFlippedBitReadsAreRightOrSayDataLoss) {
  Fill();
  int whole = 0;
  int refused = 0;
  int found = 0;
  const auto expect_right = [&] {
    const absl::StatusOr<std::unique_ptr<Engine>> engine = OpenRocksEngine(options_);
    if (!engine.ok()) {
      EXPECT_TRUE(absl::IsDataLoss(engine.status())) << engine.status();
      ++refused;
      return;
    }
    ExpectRightLookups(**engine, 50);
    ++(ScanIsWhole(**engine) ? whole : found);
  };
  BackUp();
  const std::vector<std::string> tables = Tables();
  constexpr int kFlips = 60;
  for (int i = 0; i < kFlips; ++i) {
    const std::string& table = tables[random_() % tables.size()];
    const uint64_t size = fs::file_size(table);
    // Every third flip hits the footer, which has no checksum.
    const uint64_t offset = i % 3 == 0 ? size - 1 - random_() % 53 : random_() % size;
    const int bit = static_cast<int>(random_() % 8);
    SCOPED_TRACE(table + ", bit " + std::to_string(bit) + " of byte " + std::to_string(offset) +
                 " of " + std::to_string(size));
    Flip(table, offset, bit);
    expect_right();
    if (HasFailure()) return;
    Restore();
  }
  std::cout << kFlips << " flipped bits: " << refused << " engines were not opened, " << found
            << " scans said DATA_LOSS, " << whole << " read nothing that was damaged\n";
  EXPECT_GT(found, kFlips / 4);
}

TEST_F(RocksDamageTest, ATableThatIsCutShortOrGoneWhileTheEngineIsOpenIsDamage) {
  Fill();
  options_.read_only = true;  // So no compaction replaces the table.
  const std::unique_ptr<Engine> engine = Open();
  ASSERT_TRUE(ScanIsWhole(*engine));
  const std::vector<std::string> tables = Tables();
  fs::resize_file(tables[tables.size() / 2], 100);
  EXPECT_FALSE(ScanIsWhole(*engine));
  fs::remove(tables[tables.size() / 2]);
  EXPECT_FALSE(ScanIsWhole(*engine));
}

// RocksDB opens only a few tables at its start.
TEST_F(RocksDamageTest, AStartFindsEachTableThatIsCutShortOrGone) {
  Fill();
  BackUp();
  const std::vector<std::string> tables = Tables();
  for (size_t i = 0; i < tables.size(); i += 3) {
    if (i % 2 == 0) {
      fs::remove(tables[i]);
    } else {
      fs::resize_file(tables[i], 100);
    }
    EXPECT_TRUE(absl::IsDataLoss(OpenRocksEngine(options_).status())) << tables[i];
    Restore();
  }
}

TEST_F(RocksDamageTest, WithoutDescriptorsReadsFailAndNothingCountsAsDamaged) {
  Fill();
  const std::unique_ptr<Engine> engine = Open();
  ASSERT_TRUE(ScanIsWhole(*engine));
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  absl::Status status;
  // A running compaction may close tables and so free descriptors. The test then tries again.
  for (int attempt = 0; attempt < 1000 && status.ok(); ++attempt) {
    const int first_free = open("/dev/null", O_RDONLY | O_CLOEXEC);
    ASSERT_GE(first_free, 0);
    close(first_free);
    rlimit few = before;
    few.rlim_cur = static_cast<rlim_t>(first_free);
    ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &few), 0);
    const std::unique_ptr<EngineIterator> rows = engine->NewIterator("", "");
    size_t seen = 0;
    for (rows->Seek(""); rows->Valid(); rows->Next()) ++seen;
    ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
    status = rows->status();
    EXPECT_EQ(status.ok(), seen == rows_.size()) << seen << " rows, " << status;
  }
  EXPECT_EQ(status.code(), absl::StatusCode::kInternal) << status;
  EXPECT_NE(status.message().find("nothing is damaged"), std::string::npos);
  EXPECT_TRUE(ScanIsWhole(*engine));
  EngineBatch batch;
  batch.Put("last", "1");
  EXPECT_TRUE(engine->Write(batch).ok());
}

// Each part of such a compaction reads in another thread than the one that installs the result.
TEST_F(RocksDamageTest, ADividedCompactionLosesNoRowOfADamagedTable) {
  options_.subcompactions = 4;
  Fill();
  ASSERT_TRUE(ScanIsWhole(*Open()));
  BackUp();
  const std::vector<std::string> tables = Tables();
  int told = 0;
  for (size_t i = 0; i < tables.size(); i += 5) {
    Flip(tables[i], 10, 3);
    if (absl::StatusOr<std::unique_ptr<Engine>> engine = OpenRocksEngine(options_); engine.ok()) {
      absl::Status status;
      for (int writes = 0; writes < 10'000 && !absl::IsDataLoss(status); writes += status.ok()) {
        // Only a tenth of the rows is written again, so that a loss of the others would show.
        const auto row = rows_.lower_bound(Key(static_cast<int>(random_() % 500) * 10));
        EngineBatch batch;
        batch.Put(row->first, row->second);
        status = (*engine)->Write(batch);
      }
      told += absl::IsDataLoss(status);
      ScanIsWhole(**engine);
    }
    Restore();
  }
  EXPECT_GT(told, 0);
}

TEST(ReadWatch, AFailedReadInOneThreadOfATeamIsKnownInTheOthers) {
  ReadWatch::Team team;
  const ReadWatch watch(&team);
  std::thread([&team] {
    const ReadWatch other(&team);
    ReadWatch::ReportUnreadable(rocksdb::Status::IOError("a bad sector"));
  }).join();
  EXPECT_TRUE(ReadWatch::Unreadable().IsIOError());
}

TEST_F(RocksDamageTest, ACompactionThatMeetsDamageIsToldByTheNextWrites) {
  Fill();
  for (const std::string& table : Tables()) Flip(table, 10, 3);
  const std::unique_ptr<Engine> engine = Open();
  absl::Status status;
  for (int i = 0; i < 100'000 && !absl::IsDataLoss(status); ++i) {
    EngineBatch batch;
    batch.Put(Key(i % 5000), std::string(1000, 'x'));
    status = engine->Write(batch);
    ASSERT_TRUE(status.ok() || absl::IsResourceExhausted(status) || absl::IsDataLoss(status))
        << status;
    if (!status.ok()) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  EXPECT_TRUE(absl::IsDataLoss(status)) << status;
}

}  // namespace
}  // namespace rasputin::kv
