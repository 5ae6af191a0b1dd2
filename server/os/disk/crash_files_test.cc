// The journal of crashes. Each object stands for one process.

#include "server/os/disk/crash_files.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>

#include "server/os/disk/posix_directory.h"

namespace rasputin::server {
namespace {

class CrashFilesTest : public testing::Test {
 protected:
  using Advice = CrashFiles::Advice;

  ~CrashFilesTest() override { std::filesystem::remove_all(path_); }
  CrashFiles Start(const char* setting = "one") { return {log_.get(), path_, setting}; }

  const consensus::RangeId range_{7};
  const consensus::Index index_{40};
  const std::string path_ = testing::TempDir() + "/crash-files";
  const std::unique_ptr<PosixDirectory> log_ = PosixDirectory::At(path_).value();
};

TEST_F(CrashFilesTest, RepeatedCrashesAtOneEntryHaltItUntilTheSettingChanges) {
  for (int crash = 0; crash < CrashFiles::kCrashesMax; ++crash) {
    EXPECT_EQ(Start().Judge(range_, index_), Advice::kApply);
    Start().Enter(range_, index_);
  }
  EXPECT_EQ(Start().Judge(range_, index_), Advice::kHalt);
  EXPECT_EQ(Start().Judge(range_, index_.Next()), Advice::kApply);
  EXPECT_TRUE(Start().Suspects(range_, {}));
  EXPECT_FALSE(Start().Suspects(range_, index_));
  EXPECT_EQ(Start("two").Judge(range_, index_), Advice::kApply);
}

TEST_F(CrashFilesTest, CrashesBetweenEntriesDoNotCount) {
  CrashFiles journal = Start();
  journal.Enter(range_, index_);
  journal.Leave();
  EXPECT_FALSE(Start().Suspects(range_, {}));
}

TEST_F(CrashFilesTest, OnlyAnEntryWithAHaltIsSkippedAndThenByEveryProgram) {
  Start().Enter(range_, index_);
  EXPECT_TRUE(absl::IsNotFound(Start().Skip(range_, index_)));
  Start().OnHalt(range_, index_);
  EXPECT_TRUE(Start().Skip(range_, index_).ok());
  EXPECT_EQ(Start("two").Judge(range_, index_), Advice::kSkip);
}

}  // namespace
}  // namespace rasputin::server
