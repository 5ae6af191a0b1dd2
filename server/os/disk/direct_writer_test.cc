// Tests queued appends to real blob files, also on file systems that refuse a part of them.

#include "server/os/disk/direct_writer.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "kv/blob/blob_files.h"
#include "server/os/disk/posix_blob_files.h"
#include "server/os/disk/testing/faulty_folder.h"

namespace rasputin::server {
namespace {

namespace fs = std::filesystem;
using Source = kv::BlobFiles::Source;

constexpr kv::BlobFileId kFile = {11, 1};
constexpr uint64_t kBlock = 4096;
constexpr uint64_t kLarge = DirectWriter::kBytesMin + 100;

class DirectWriterTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(files_->Append(kFile, 0, "header", "").ok());
    const Descriptor direct(path_, O_WRONLY | O_DIRECT);
    if (files_->Space().free_bytes < 2 * DirectWriter::kFreeBytesMin || direct.fd < 0 ||
        fallocate(direct.fd, 0, 0, kBlock) != 0) {
      GTEST_SKIP() << "the folder of the test lacks space, direct writes or fallocate";
    }
  }
  void TearDown() override {
    folder_.SetFault(nullptr);
    files_.reset();
    fs::remove_all(root_);
  }

  absl::Status Queue(uint64_t size) {
    const kv::Extent payload = {kFile, end_ + 1, size};
    absl::Status status = files_->Queue(kFile, end_, "#", ValueAt(payload));
    if (!status.ok()) return status;
    values_.push_back(payload);
    end_ = (payload.end() + kBlock - 1) / kBlock * kBlock;
    return status;
  }
  static std::string ValueAt(const kv::Extent& extent) {
    return std::string(extent.size, static_cast<char>('a' + extent.offset / kBlock % 23));
  }
  void ExpectValues(Source source) {
    for (const kv::Extent& extent : values_) {
      EXPECT_TRUE(files_->Read(extent, source).value_or("") == ValueAt(extent)) << extent.offset;
    }
  }
  // A new object has no queue, so it reads what an older program would.
  void ExpectDurableValues() {
    ASSERT_EQ(files_->Sync(), absl::OkStatus());
    EXPECT_FALSE(folder_.HasUnsyncedBytes());
    EXPECT_EQ(files_->UnsyncedBytes(), 0u);
    files_ = PosixBlobFiles::At(root_ + "/bulk");
    ExpectValues(Source::kDisk);
    EXPECT_LE(fs::file_size(path_), end_);
  }
  // Fails the first `count` calls of the function.
  void FailCalls(const std::string& name, int cause, int count) {
    folder_.SetFault([this, name, cause, count](const FileCall& call) {
      return call.name == name && calls_++ < count ? cause : 0;
    });
  }
  static std::string NewRoot() {
    const fs::path root = fs::canonical(testing::TempDir()) / "direct_writer";
    fs::create_directories(root);
    return root;
  }

  const std::string root_ = NewRoot();
  const std::string path_ = root_ + "/bulk/11/1";
  FaultyFolder folder_{root_};
  std::shared_ptr<PosixBlobFiles> files_ = PosixBlobFiles::At(root_ + "/bulk", 1 << 20);
  uint64_t end_ = kBlock;
  std::vector<kv::Extent> values_;
  std::atomic<int> calls_{0};
};

TEST_F(DirectWriterTest, AnotherThreadWritesALargeValueAndTheSpaceAheadComesBack) {
  const std::thread::id appender = std::this_thread::get_id();
  folder_.SetFault([appender](const FileCall& call) {
    EXPECT_TRUE(call.name != "pwrite" || std::this_thread::get_id() != appender);
    return 0;
  });
  ASSERT_TRUE(Queue(kLarge).ok());
  ExpectValues(Source::kDisk);
  while (fs::file_size(path_) != end_) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  EXPECT_EQ(files_->QueuedBytes(), 0u);
  EXPECT_GT(files_->UnsyncedBytes(), kLarge);
  ExpectValues(Source::kMemory);
  ExpectDurableValues();
}

TEST_F(DirectWriterTest, KeepsValuesOfAllSizesBeyondTheRoomOfTheQueue) {
  for (int round = 0; round < 2; ++round) {
    for (const uint64_t size : {kLarge, kBlock, 3 * kLarge, kLarge, 5 * kLarge, kBlock, kLarge}) {
      ASSERT_TRUE(Queue(size).ok());
    }
  }
  ExpectValues(Source::kAny);
  ExpectDurableValues();
}

TEST_F(DirectWriterTest, UsesThePageCacheIfTheFileSystemRefusesDirectWrites) {
  FailCalls("open", EINVAL, 1);
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(Queue(kLarge).ok());
  EXPECT_EQ(calls_, 1);
  EXPECT_EQ(fs::file_size(path_), values_.back().end());
  ExpectDurableValues();
}

TEST_F(DirectWriterTest, UsesThePageCacheIfTheDiskRefusesTheAlignment) {
  FailCalls("pwrite", EINVAL, 1);
  ASSERT_TRUE(Queue(kLarge).ok());
  ExpectDurableValues();
  EXPECT_EQ(calls_, 2);
}

TEST_F(DirectWriterTest, WritesAtOnceIfTheFileSystemCannotAllocate) {
  FailCalls("fallocate", EOPNOTSUPP, 1);
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(Queue(kLarge).ok());
  EXPECT_EQ(calls_, 1);
  EXPECT_EQ(fs::file_size(path_), values_.back().end());
  ExpectDurableValues();
}

TEST_F(DirectWriterTest, AQuotaRefusesAnAppendButNoValueThatWasQueued) {
  ASSERT_TRUE(Queue(kLarge).ok());
  const std::thread::id appender = std::this_thread::get_id();
  folder_.SetFault([this, appender](const FileCall& call) {
    // The writer stays within what is allocated, which takes no more of the quota.
    const bool is_allocated = std::this_thread::get_id() != appender || fs::file_size(path_) > end_;
    return call.name == "fallocate" || (call.name == "pwrite" && !is_allocated) ? EDQUOT : 0;
  });
  absl::Status status;
  while (status.ok()) status = Queue(4 * kLarge - 2 * kBlock);
  EXPECT_TRUE(absl::IsResourceExhausted(status)) << status;
  folder_.SetFault(nullptr);
  ExpectDurableValues();
}

TEST_F(DirectWriterTest, AFailedWriteFailsTheSyncAndIsNoDamage) {
  FailCalls("pwrite", EIO, 1);
  ASSERT_TRUE(Queue(kLarge).ok());
  EXPECT_TRUE(absl::IsInternal(files_->Sync()));
  EXPECT_TRUE(absl::IsInternal(Queue(kBlock)));
  ExpectValues(Source::kDisk);
}

}  // namespace
}  // namespace rasputin::server
