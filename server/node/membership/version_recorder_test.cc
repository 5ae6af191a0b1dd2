// Tests the files beside the manifest. tests/sim runs the steps of an upgrade.

#include "server/node/membership/version_recorder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "api/version/version.h"
#include "consensus/log/testing/memory_directory.h"
#include "range/startup/manifest.h"
#include "range/types/file_checksum.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

using consensus::log::DiskOperation;
using testing::HasSubstr;

class VersionRecorderTest : public testing::Test {
 protected:
  VersionRecorderTest() {
    manifest_.set_cluster_id(1);
    manifest_.set_store_id(1);
    EXPECT_TRUE(range::CreateManifest(&log_, manifest_).ok());
    Restart();
  }

  RecordedVersions Restart() {
    scheduler_.Advance();
    recorder_.emplace(&scheduler_).Open(range::LoadManifest(&log_).value(), &log_);
    return recorder_->recorded();
  }

  storage::v1::StoreManifest manifest_;
  consensus::log::MemoryDirectory log_;
  ManualScheduler scheduler_;
  std::optional<VersionRecorder> recorder_;
};

TEST_F(VersionRecorderTest, AHoldCountsOnceItIsDurableAndLeavesTheManifestAlone) {
  const std::string manifest = log_.ReadFile("MANIFEST").value();
  recorder_->Hold(1);
  EXPECT_EQ(recorder_->recorded().held_at, 0u);
  EXPECT_EQ(Restart().held_at, 1u);
  EXPECT_EQ(log_.ReadFile("MANIFEST").value(), manifest);
  recorder_->Hold(0);
  EXPECT_EQ(Restart().held_at, 0u);
}

TEST_F(VersionRecorderTest, AReleaseFollowsAHoldThatIsBeingWritten) {
  recorder_->Hold(1);
  recorder_->Hold(0);
  EXPECT_EQ(Restart().held_at, 0u);
}

TEST_F(VersionRecorderTest, ADamagedFileHoldsAndIsReleasedOnAFullDisk) {
  ASSERT_TRUE(log_.ReplaceFile("HOLD", "123456780").ok());
  EXPECT_EQ(Restart().held_at, 1u);
  log_.SetHook([](DiskOperation operation, const std::string&) {
    return operation == DiskOperation::kReplace ? absl::ResourceExhaustedError("no space")
                                                : absl::OkStatus();
  });
  recorder_->Hold(0);
  EXPECT_EQ(Restart().held_at, 0u);
  recorder_->Hold(1);
  scheduler_.Advance();
  EXPECT_EQ(recorder_->recorded().held_at, 0u);
  EXPECT_EQ(recorder_->recorded().write_error, "no space");
}

TEST_F(VersionRecorderTest, TellsOlderProgramsWhichReleaseTheyNeed) {
  recorder_->Record(2, 1);
  scheduler_.Advance();
  EXPECT_EQ(log_.ReadFile("RELEASE").value(), absl::StrCat("2 ", api::Version()));

  manifest_.set_format(99);
  const std::string bytes = manifest_.SerializeAsString();
  ASSERT_TRUE(log_.ReplaceFile("MANIFEST", range::FileChecksum(bytes) + bytes).ok());
  EXPECT_THAT(range::LoadManifest(&log_).status().ToString(), HasSubstr("start a newer version"));
  ASSERT_TRUE(log_.ReplaceFile("RELEASE", "99 7.1.0").ok());
  EXPECT_THAT(range::LoadManifest(&log_).status().ToString(), HasSubstr("start release 7.1.0 or"));
}

}  // namespace
}  // namespace rasputin::server
