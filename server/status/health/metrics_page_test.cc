// Tests the metrics page against a running store.

#include "server/status/health/metrics_page.h"

#include <string>
#include <thread>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/loop/runtime/testing/test_runtime.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(MetricsPage, ShowsTheStoreOnceItIsOpenAndDoesNotWaitForABusyLoop) {
  TestRuntime node;
  MetricsPage page(&node.registry(), &node.runtime());
  ASSERT_TRUE(node.Start().ok());
  EXPECT_THAT(page.Render().body, Not(HasSubstr("rasputin_replicas ")));
  ASSERT_EQ(node.OpenStore(), absl::OkStatus());
  page.AddStoreMetrics();
  // On a slow machine the event loop may be busy at first.
  std::string body;
  for (int i = 0; i < 100 && !absl::StrContains(body, "rasputin_replicas 2\n"); ++i) {
    body = page.Render().body;
  }
  EXPECT_THAT(body, HasSubstr("rasputin_disk_full 0\n"));
  node.access().Run([&] { std::thread([&] { body = page.Render().body; }).join(); });
  EXPECT_THAT(body, HasSubstr("rasputin_replicas 2\n"));
}

TEST(MetricsPage, ShowsLostWritesOnlyOnceTheyAreKnownAndUnusedFeaturesOnlyOnRequest) {
  TestRuntime node;
  MetricsPage page(&node.registry(), &node.runtime());
  ASSERT_TRUE(node.Start().ok());
  ASSERT_EQ(node.OpenStore(), absl::OkStatus());
  page.AddStoreMetrics();
  std::string body;
  node.access().Run([&] { std::thread([&] { body = page.Render().body; }).join(); });
  EXPECT_THAT(body, HasSubstr("\nrasputin_disk_free_bytes "));
  EXPECT_THAT(body, Not(HasSubstr("rasputin_async_lost_total")));
  for (int i = 0; i < 100 && !absl::StrContains(body, "rasputin_async_lost_total"); ++i) {
    body = page.Render().body;
  }
  EXPECT_THAT(body, HasSubstr("\nrasputin_async_lost_total 0\n"));
  EXPECT_THAT(body, Not(HasSubstr("rasputin_watches")));
  EXPECT_THAT(page.RenderAll().body, HasSubstr("\nrasputin_watches 0\n"));
}

}  // namespace
}  // namespace rasputin::server
