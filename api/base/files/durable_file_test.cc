// Tests the contents, modes and errors of durable files.

#include "api/base/files/durable_file.h"

#include <fcntl.h>
#include <gtest/gtest.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

namespace rasputin::api {
namespace {

namespace fs = std::filesystem;

class DurableFile : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_NE(mkdtemp(folder_.data()), nullptr);
    path_ = folder_ + "/file";
    ASSERT_EQ(WriteAndSyncFile(path_, O_CREAT | O_EXCL, "older"), 0);
  }
  void TearDown() override { fs::remove_all(folder_); }

  std::string Content() const {
    std::string word;
    std::ifstream(path_) >> word;
    return word;
  }

  std::string folder_ = ::testing::TempDir() + "/durable.XXXXXX";
  std::string path_;
};

TEST_F(DurableFile, FlagsDecideWhatBecomesOfAnExistingFile) {
  EXPECT_EQ(WriteAndSyncFile(path_, O_CREAT | O_EXCL, "new"), EEXIST);
  EXPECT_EQ(WriteAndSyncFile(path_, O_APPEND, "+"), 0);
  EXPECT_EQ(Content(), "older+");
}

TEST_F(DurableFile, AReplacementIsPrivateAndUsesUpAnOldDraft) {
  ASSERT_EQ(WriteAndSyncFile(path_ + ".new", O_CREAT, "abandoned"), 0);
  EXPECT_EQ(ReplaceFileDurably(path_, "new"), 0);
  EXPECT_EQ(Content(), "new");
  EXPECT_EQ(fs::status(path_).permissions(), fs::perms::owner_read | fs::perms::owner_write);
  EXPECT_FALSE(fs::exists(path_ + ".new"));
}

TEST_F(DurableFile, AFailedReplacementKeepsTheOldContent) {
  fs::create_directory(path_ + ".new");
  EXPECT_EQ(ReplaceFileDurably(path_, "new"), EISDIR);
  EXPECT_EQ(Content(), "older");
}

TEST_F(DurableFile, AFailedWriteIsReportedAndClosesTheFile) {
  const int descriptor = open(path_.c_str(), O_RDONLY | O_CLOEXEC);
  ASSERT_GE(descriptor, 0);
  EXPECT_EQ(WriteSyncAndClose(descriptor, "new"), EBADF);
  EXPECT_EQ(fcntl(descriptor, F_GETFD), -1);
}

TEST_F(DurableFile, SyncsReportAWrongPath) {
  EXPECT_EQ(SyncFile(path_), 0);
  EXPECT_EQ(SyncFile(path_ + "2"), ENOENT);
  EXPECT_EQ(SyncFolderOf(path_ + "2"), 0);
  EXPECT_EQ(SyncFolder(path_), ENOTDIR);
}

}  // namespace
}  // namespace rasputin::api
