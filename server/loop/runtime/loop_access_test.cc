// Tests calls into an event loop that has no store, is busy, or serves.

#include "server/loop/runtime/loop_access.h"

#include <chrono>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/ports/ports.h"
#include "server/loop/runtime/testing/test_runtime.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::seconds kTimeout(30);

TEST(LoopAccess, AnswersWithoutAStore) {
  TestRuntime node;
  const CallResult result =
      node.access().Call(Rpc::kClusterListStores, admin::v1::ListStoresRequest(), kTimeout);
  EXPECT_EQ(result.code, absl::StatusCode::kUnavailable);
  EXPECT_FALSE(node.access().RangesHaveLeaders());
  EXPECT_TRUE(node.access().ListReplicas().value().empty());
  EXPECT_FALSE(node.access().ArrivalPorts().view().has_value());
  EXPECT_FALSE(node.access().ArrivalPorts().list().has_value());
  EXPECT_FALSE(node.access().ReachesMetaLeader());
}

TEST(LoopAccess, ListingGivesUpOnABusyLoop) {
  TestRuntime node;
  bool listed = true;
  node.access().Run(
      [&] { std::thread([&] { listed = node.access().ListReplicas().has_value(); }).join(); });
  EXPECT_FALSE(listed);
}

TEST(LoopAccess, ReturnsTheAnswerOfTheFrontEnd) {
  TestRuntime node;
  ASSERT_TRUE(node.Start().ok());
  ASSERT_EQ(node.OpenStore(), absl::OkStatus());
  const CallResult result =
      node.access().Call(Rpc::kClusterListStores, admin::v1::ListStoresRequest(), kTimeout);
  admin::v1::ListStoresResponse list;
  ASSERT_TRUE(list.ParseFromString(std::string(result.body)));
  EXPECT_EQ(list.stores_size(), 1) << result.message;
}

}  // namespace
}  // namespace rasputin::server
