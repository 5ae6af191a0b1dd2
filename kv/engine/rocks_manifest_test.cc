// Tests that a start tells the torn end of RocksDB's manifest from damage to its synced part.

#include "kv/engine/rocks_manifest.h"

#include <gtest/gtest.h>
#include <stdlib.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>
#include <string>
#include <thread>

#include "kv/engine/rocks_engine.h"

namespace rasputin::kv {
namespace {

namespace fs = std::filesystem;

// The record of a table names two keys, so the manifest has several blocks of 32 KiB.
std::string Key(int number) { return std::string(6000, 'k') + std::to_string(number); }

std::string Read(const std::string& path) {
  std::stringstream content;
  content << std::ifstream(path, std::ios::binary).rdbuf();
  return content.str();
}

class RocksManifestTest : public ::testing::Test {
 protected:
  RocksManifestTest() {
    EXPECT_NE(mkdtemp(parent_.data()), nullptr);
    options_.path = parent_ + "/open";
    const std::unique_ptr<Engine> engine = OpenRocksEngine(options_).value();
    const std::shared_ptr<const Engine> view = engine->NewView();  // So no table is rewritten.
    name_ = Read(options_.path + "/CURRENT");
    name_.pop_back();
    for (int i = 0; i < kTables; ++i) {
      before_last_ = fs::file_size(options_.path + "/" + name_);
      EngineBatch batch;
      batch.Put(Key(i), "value");
      EXPECT_TRUE(engine->Write(batch).ok());
      while (engine->StartFlush().ok() && engine->UnflushedBytes() > 0) {
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
      }
    }
    manifest_ = Read(options_.path + "/" + name_);
    seal_ = Read(SealPathOf(options_.path + "/" + name_));
    fs::copy(options_.path, parent_ + "/whole", fs::copy_options::recursive);
    options_.path = parent_ + "/copy";
  }
  ~RocksManifestTest() override { fs::remove_all(parent_); }

  // Returns how many rows a copy of the engine has with these files, or -1 if it is damaged. An
  // empty `seal` stands for none.
  int RowsWith(const std::string& manifest, const std::string& seal) {
    fs::remove_all(options_.path);
    fs::copy(parent_ + "/whole", options_.path, fs::copy_options::recursive);
    const std::string path = options_.path + "/" + name_;
    std::ofstream(path, std::ios::binary) << manifest;
    std::ofstream(SealPathOf(path)) << seal;
    if (seal.empty()) fs::remove(SealPathOf(path));
    const auto engine = OpenRocksEngine(options_);
    if (absl::IsDataLoss(engine.status())) return -1;
    int rows = 0;
    while (engine.value()->Get(Key(rows)).value().has_value()) ++rows;
    return rows;
  }

  std::string WithZerosInTheLastPage() const {
    const size_t page = manifest_.size() / 4096 * 4096;
    return manifest_.substr(0, page) + std::string(manifest_.size() - page, '\0');
  }

  static constexpr int kTables = 4;
  std::string parent_ = ::testing::TempDir() + "/manifest_XXXXXX";
  RocksOptions options_;
  std::string name_;
  std::string manifest_;
  std::string seal_;
  uint64_t before_last_ = 0;  // The size of the manifest before the last flush.
};

TEST_F(RocksManifestTest, TheSameZerosAreATearBeyondTheSealAndDamageBeforeIt) {
  ASSERT_GT(manifest_.size(), 32u << 10);
  EXPECT_EQ(seal_, EncodeSeal(manifest_.size()));
  EXPECT_EQ(RowsWith(WithZerosInTheLastPage(), EncodeSeal(before_last_)), kTables - 1);
  EXPECT_EQ(RowsWith(WithZerosInTheLastPage(), seal_), -1);
}

// RocksDB alone takes each of these for the end of the manifest, and removes the later tables.
TEST_F(RocksManifestTest, NoSyncedRecordIsDroppedInSilence) {
  const std::string kept = manifest_.substr(0, before_last_);
  EXPECT_EQ(RowsWith(kept, seal_), -1);
  EXPECT_EQ(RowsWith(kept + std::string(manifest_.size() - kept.size(), '\0'), seal_), -1);
  std::string longer = manifest_;
  longer[before_last_ + 5] ^= 0x40;  // This is the high byte of a record's length.
  EXPECT_EQ(RowsWith(longer, seal_), -1);
}

TEST_F(RocksManifestTest, AMissingDamagedOrOldSealCostsNoRowAndExcusesNoDamage) {
  EXPECT_EQ(RowsWith(manifest_, EncodeSeal(before_last_)), kTables);
  std::string damaged = seal_;
  damaged.replace(0, 16, 16, '0');
  for (const std::string& seal : {std::string(), damaged}) {
    EXPECT_EQ(RowsWith(manifest_, seal), kTables);
    EXPECT_EQ(RowsWith(WithZerosInTheLastPage(), seal), -1);
  }
}

}  // namespace
}  // namespace rasputin::kv
