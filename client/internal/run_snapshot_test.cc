// Tests when the snapshot of a read-only transaction is prolonged, and what it covers.

#include "client/internal/run_snapshot.h"

#include <gtest/gtest.h>

#include <chrono>
#include <vector>

namespace rasputin::client {
namespace {

class RunSnapshotTest : public ::testing::Test {
 protected:
  RunSnapshot::Send Node() {
    return [this](const txn::v1::SnapshotRequest& request) {
      sent_.push_back(request);
      txn::v1::SnapshotResponse response;
      response.set_version(7);
      return response;
    };
  }
  static RunSnapshot::Time Second(int count) {
    return RunSnapshot::Time(std::chrono::seconds(count));
  }

  std::vector<txn::v1::SnapshotRequest> sent_;
};

TEST_F(RunSnapshotTest, IsProlongedAfterAThirdOfItsHold) {
  RunSnapshot snapshot(Node(), {"a", "b", "a"}, std::chrono::seconds(10));
  ASSERT_TRUE(snapshot.Hold(Second(100)).ok());
  for (const int second : {119, 120, 139}) {
    EXPECT_EQ(snapshot.VersionFor("b", Second(second)).value_or(0), 7u);
  }
  ASSERT_EQ(sent_.size(), 2u);
  EXPECT_EQ(sent_[0].at(), 0u);
  EXPECT_EQ(sent_[1].at(), 7u);
  EXPECT_EQ(sent_[1].intervals_size(), 2);
  EXPECT_TRUE(absl::IsInvalidArgument(snapshot.VersionFor("c", Second(139)).status()));
}

TEST_F(RunSnapshotTest, IsHeldForTheTimeoutWithinOneToTenMinutes) {
  for (const int seconds : {1, 90, 3600}) {
    ASSERT_TRUE(RunSnapshot(Node(), {"a"}, std::chrono::seconds(seconds)).Hold(Second(0)).ok());
  }
  EXPECT_EQ(sent_.at(0).hold_ms(), 60000u);
  EXPECT_EQ(sent_.at(1).hold_ms(), 90000u);
  EXPECT_EQ(sent_.at(2).hold_ms(), 600000u);
}

}  // namespace
}  // namespace rasputin::client
