// Tests the engine of a real store: RocksDB and blob files on a real file system.

#include "server/os/disk/disk_engine.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "kv/engine/blob_values.h"
#include "kv/engine/value_watch.h"
#include "kv/format/key.h"
#include "server/os/disk/posix_blob_files.h"

namespace rasputin::server {
namespace {

namespace fs = std::filesystem;

std::string Key(int number) { return kv::DataKey(11, std::to_string(number)); }
std::string Value(int number) { return std::string(40'000, static_cast<char>('A' + number % 26)); }

class DiskEngineTest : public testing::Test {
 protected:
  DiskEngineTest() { Restart(); }
  ~DiskEngineTest() override {
    disk_.reset();
    fs::remove_all(path_);
  }

  // Whatever was not flushed is lost.
  void Restart() {
    disk_.reset();
    kv::RocksOptions rocks;
    rocks.path = path_;
    rocks.flush_on_close = false;
    kv::BlobOptions blob;
    blob.reserve_bytes_max = 1 << 20;
    disk_ = OpenDiskEngine(rocks, blob).value();
  }
  void Put(const std::string& key, const std::string& value) {
    kv::EngineBatch batch;
    batch.Put(key, value);
    ASSERT_EQ(disk_->engine->Write(batch), absl::OkStatus());
  }
  void SweepUntil(const std::function<bool()>& done) {
    while (!done() || disk_->files->IsFreeing()) {
      ASSERT_EQ(disk_->engine->blob()->Run(now_ += std::chrono::seconds(1)), absl::OkStatus());
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }
  void Flush() {
    ASSERT_TRUE(disk_->engine->StartFlush().ok());
    SweepUntil([&] { return disk_->engine->UnflushedBytes() == 0; });
  }
  std::string Format() const {
    std::string line;
    std::getline(std::ifstream(path_ + "/FORMAT"), line);
    return line;
  }
  // Returns how many values' worth of blocks the first file takes.
  double SpaceOfFile() const {
    struct stat about = {};
    return stat(file_.c_str(), &about) == 0 ? about.st_blocks * 512 / 40'960.0 : 0;
  }

  const std::string path_ = testing::TempDir() + "disk_engine";
  const std::string file_ = path_ + "/bulk/11/1";
  std::unique_ptr<DiskEngine> disk_;
  kv::BlobValues::Time now_{};
};

TEST_F(DiskEngineTest, ChangesItsFormatWithTheFirstLargeValueAndSyncsBeforeAFlush) {
  Put(Key(0), "small");
  EXPECT_EQ(Format(), "rasputin engine, format 1");
  EXPECT_FALSE(fs::exists(path_ + "/bulk"));
  Put(Key(1), Value(1));
  EXPECT_EQ(Format(), "rasputin engine, format 2");
  EXPECT_GT(disk_->files->UnsyncedBytes(), 0u);
  Flush();
  EXPECT_EQ(disk_->files->UnsyncedBytes(), 0u);
  Restart();
  EXPECT_EQ(*disk_->engine->Get(Key(1)), Value(1));
  kv::ValueWatch watch(kv::ValueWatch::Files::kNever);
  EXPECT_TRUE(absl::IsUnavailable(disk_->engine->Get(Key(1)).status()));
}

TEST_F(DiskEngineTest, GivesBackTheSpaceOfAWornFileAndOfItsLostEnd) {
  for (int i = 0; i < 200; ++i) Put(Key(i), Value(i));
  Flush();
  for (int i = 200; i < 250; ++i) Put(Key(i), Value(i));
  Restart();
  for (int i = 0; i < 200; i += 2) Put(Key(i), "small");
  SweepUntil([&] { return disk_->engine->counts().freed_bytes == 100 * 40'960; });
  EXPECT_LT(SpaceOfFile(), 110);
  for (int i = 1; i < 200; i += 2) {
    ASSERT_EQ(*disk_->engine->Get(Key(i)), Value(i));
    Put(Key(i), "small");
  }
  SweepUntil([&] { return disk_->engine->blob()->NextRun() == kv::BlobValues::Time::max(); });
  EXPECT_TRUE(fs::is_empty(path_ + "/bulk"));
}

TEST_F(DiskEngineTest, FindsFlippedCutAndMissingValues) {
  for (int i = 0; i < 3; ++i) Put(Key(i), Value(i));
  Flush();
  const auto damaged = [&] {
    Restart();
    std::string last;
    EXPECT_EQ(disk_->engine->blob()->VerifyNext(&last).value(), 120'000u);
    return disk_->engine->blob()->ListDamaged().size();
  };
  EXPECT_EQ(damaged(), 0u);
  std::fstream(file_).seekp(10'000).put('!');
  EXPECT_EQ(damaged(), 1u);
  fs::resize_file(file_, fs::file_size(file_) - 1);
  EXPECT_EQ(damaged(), 2u);
  fs::remove_all(path_ + "/bulk");
  EXPECT_EQ(damaged(), 3u);
  EXPECT_TRUE(*disk_->engine->blob()->Rewrite(Key(1), Value(1)));
  EXPECT_EQ(*disk_->engine->Get(Key(1)), Value(1));
}

TEST_F(DiskEngineTest, KeepsFewFilesOpenForManyCollections) {
  const auto open_files = [] { return std::distance(fs::directory_iterator("/proc/self/fd"), {}); };
  const auto before = open_files();
  for (int i = 2; i < 100; ++i) Put(kv::DataKey(i, "k"), Value(i));
  ASSERT_TRUE(disk_->files->Sync().ok());
  SweepUntil([] { return true; });
  for (int i = 2; i < 100; ++i) ASSERT_EQ(*disk_->engine->Get(kv::DataKey(i, "k")), Value(i));
  EXPECT_LE(open_files() - before, static_cast<int>(PosixBlobFiles::kOpenFilesMax));
}

TEST_F(DiskEngineTest, ServesOtherThreadsWhileItFreesWhatTheyRead) {
  Put(Key(0), Value(0));
  std::atomic<bool> done{false};
  std::thread reader([&] {
    for (std::string last; !done;) {
      const auto at = disk_->engine->NewIterator("", "");
      at->Seek("");
      ASSERT_EQ(at->value().size(), 40'000u);
      ASSERT_EQ(disk_->engine->Get(Key(0)).status(), absl::OkStatus());
      ASSERT_TRUE(disk_->engine->blob()->VerifyNext(&last).ok());
    }
  });
  for (int i = 1; i < 10; ++i) {
    Put(Key(0), Value(i));
    SweepUntil([&] { return disk_->engine->counts().held_bytes == 40'960; });
  }
  done = true;
  reader.join();
  EXPECT_EQ(disk_->engine->blob()->damaged_total(), 0u);
}

TEST(PosixBlobFiles, AVanishedFileIsNamedAndItsOpenCopyIsKept) {
  const std::string folder = ::testing::TempDir() + "/vanishing";
  const std::shared_ptr<PosixBlobFiles> files = PosixBlobFiles::At(folder);
  const kv::BlobFileId kept = {2, 1};
  const kv::BlobFileId freed = {2, 2};
  for (const kv::BlobFileId file : {kept, freed})
    ASSERT_TRUE(files->Append(file, 0, "a", "b").ok());
  ASSERT_TRUE(files->Sync().ok());
  files->Remove(freed);
  std::filesystem::remove(folder + "/2/1");
  const auto read = [&] { return files->Read({kept, 0, 2}, kv::BlobFiles::Source::kDisk); };
  EXPECT_EQ(read().value_or(""), "ab");
  EXPECT_EQ(files->ListVanished(), std::vector<std::string>{folder + "/2/1"});
  files->Reopen(kept);
  EXPECT_EQ(read().value_or(""), "ab");
}

}  // namespace

}  // namespace rasputin::server
