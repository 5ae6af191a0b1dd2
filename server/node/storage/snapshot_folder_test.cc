// Checks that the files of snapshots leave the store its space.

#include "server/node/storage/snapshot_folder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <string>

namespace rasputin::server {
namespace {

class SnapshotFolderTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kMebibyte = 1 << 20;

  SnapshotFolderTest() {
    std::filesystem::create_directories(path_);
    disk_.capacity_bytes = 1000 * kMebibyte;
    disk_.available_bytes = 150 * kMebibyte;
  }

  const std::string path_ = ::testing::TempDir() + "/snapshots";
  DiskSpace disk_;
  const std::shared_ptr<SnapshotFolder> folder_ = std::make_shared<SnapshotFolder>(
      path_, [this] { return disk_; }, std::nullopt);
};

TEST_F(SnapshotFolderTest, RefusesBeforehandWhatAllFilesTogetherCannotHave) {
  auto first = folder_->Create(30 * kMebibyte);
  ASSERT_TRUE(first.ok());
  EXPECT_THAT(
      folder_->Create(30 * kMebibyte).status().ToString(),
      ::testing::HasSubstr("150 MiB are free, the store keeps 100 MiB, and snapshots need 60"));
  first->reset();
  EXPECT_TRUE(folder_->Create(50 * kMebibyte).ok());
  disk_.available_bytes = 0;
  EXPECT_TRUE(folder_->Create(0).ok());
}

TEST_F(SnapshotFolderTest, AFileHasNoNameAndFailsWhenTheDiskFills) {
  const auto file = folder_->Create(2 * kMebibyte);
  ASSERT_TRUE(file.ok());
  std::string bytes(kMebibyte, 'x');
  ASSERT_TRUE((*file)->Append(bytes).ok());
  EXPECT_TRUE((*file)->ReadAt(0, bytes.size(), bytes.data()).ok());
  EXPECT_TRUE(std::filesystem::is_empty(path_));
  disk_.available_bytes = 99 * kMebibyte;
  EXPECT_FALSE((*file)->Append("more").ok());
  EXPECT_FALSE((*file)->ReadAt(0, bytes.size(), bytes.data()).ok());
}

}  // namespace
}  // namespace rasputin::server
