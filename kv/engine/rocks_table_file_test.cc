// Tests a table's file on a file system in memory, which need not know RWF_NOWAIT.

#include "kv/engine/rocks_table_file.h"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <memory>
#include <string>
#include <utility>

#include "kv/engine/no_wait.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/table_waits.h"

namespace rasputin::kv {
namespace {

class TableFileTest : public ::testing::Test {
 protected:
  TableFileTest() { EXPECT_EQ(write(descriptor_, "table", 5), 5); }
  ~TableFileTest() override { close(descriptor_); }

  rocksdb::IOStatus Open() {
    return OpenTableFile(path_, {}, rocksdb::FileSystem::Default().get(), &times_, &file_);
  }

  int descriptor_ = memfd_create("table", MFD_CLOEXEC);
  const std::string path_ = "/proc/self/fd/" + std::to_string(descriptor_);
  ReadTimes times_;
  std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  char scratch_[16];
};

TEST_F(TableFileTest, IsNotOpenedByAThreadThatMustNotWait) {
  const NoWait no_wait;
  const ReadWatch watch;
  EXPECT_FALSE(Open().ok());
  EXPECT_TRUE(no_wait.refused());
  EXPECT_TRUE(absl::IsUnavailable(ToReadStatus(watch.failure())));
}

TEST_F(TableFileTest, ReadsWhatIsInMemoryWithoutARefusal) {
  ASSERT_TRUE(Open().ok());
  const NoWait no_wait;
  rocksdb::Slice bytes;
  ASSERT_TRUE(file_->Read(1, 4, {}, &bytes, scratch_, nullptr).ok());
  EXPECT_EQ(bytes.ToString(), "able");
  EXPECT_FALSE(no_wait.refused());
}

TEST_F(TableFileTest, OnlyAReadThatMustNotWaitOpensTheFileAgain) {
  ASSERT_TRUE(Open().ok());
  close(std::exchange(descriptor_, -1));  // The path now leads nowhere.
  rocksdb::Slice bytes;
  EXPECT_TRUE(file_->Read(1, 4, {}, &bytes, scratch_, nullptr).ok());
  const NoWait no_wait;
  EXPECT_FALSE(file_->Read(1, 4, {}, &bytes, scratch_, nullptr).ok());
  EXPECT_TRUE(no_wait.refused());
}

TEST_F(TableFileTest, AReadFromMemoryIsNoWait) {
  ASSERT_TRUE(Open().ok());
  const TableWaits waits;
  rocksdb::Slice bytes;
  ASSERT_TRUE(file_->Read(1, 4, {}, &bytes, scratch_, nullptr).ok());
  EXPECT_EQ(bytes.ToString(), "able");
  EXPECT_EQ(waits.count(), 0u);
}

TEST_F(TableFileTest, AReadThatThePageCacheFailsIsAWaitUnlessItIsRefused) {
  ASSERT_TRUE(Open().ok());
  close(std::exchange(descriptor_, -1));  // The page cache can no longer be asked.
  const TableWaits waits;
  rocksdb::Slice bytes;
  ASSERT_TRUE(file_->Read(1, 4, {}, &bytes, scratch_, nullptr).ok());
  EXPECT_EQ(bytes.ToString(), "able");
  const NoWait no_wait;
  EXPECT_FALSE(file_->Read(1, 4, {}, &bytes, scratch_, nullptr).ok());
  EXPECT_EQ(waits.count(), 1u);
}

TEST_F(TableFileTest, ReportsAShortReadAmongMany) {
  ASSERT_TRUE(Open().ok());
  const ReadWatch watch;
  rocksdb::FSReadRequest request;
  request.offset = 1;
  request.len = sizeof(scratch_);
  request.scratch = scratch_;
  EXPECT_TRUE(file_->MultiRead(&request, 1, {}, nullptr).ok());
  EXPECT_TRUE(watch.failure().IsCorruption());
}

}  // namespace
}  // namespace rasputin::kv
