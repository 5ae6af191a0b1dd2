// Tests opening, running and stopping a store with real threads and files.

#include "server/loop/runtime/store_runtime.h"

#include <chrono>
#include <string>

#include "absl/status/status.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/ports/ports.h"
#include "server/loop/runtime/testing/test_runtime.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;

constexpr std::chrono::seconds kTimeout(30);

TEST(StoreRuntime, AWriteSurvivesAStop) {
  TestRuntime first;
  ASSERT_TRUE(first.Start().ok());
  ASSERT_EQ(first.OpenStore(), absl::OkStatus());
  kv::v1::SetRequest set;
  set.set_key("key");
  set.set_value("the value");
  ASSERT_EQ(first.access().Call(Rpc::kKvSet, set, kTimeout).code, absl::StatusCode::kOk);
  first.Stop();

  TestRuntime second;
  second.flags().storage_dir = first.flags().storage_dir;
  ASSERT_TRUE(second.Start().ok());
  ASSERT_EQ(second.OpenStore(/*write_manifest=*/false), absl::OkStatus());
  kv::v1::GetRequest get;
  get.set_key("key");
  EXPECT_THAT(std::string(second.access().Call(Rpc::kKvGet, get, kTimeout).body),
              HasSubstr("the value"));
}

TEST(StoreRuntime, AFailedOpenReleasesTheEngineForTheNextAttempt) {
  TestRuntime node;
  ASSERT_TRUE(node.Start().ok());
  EXPECT_THAT(node.OpenStore(/*write_manifest=*/false).ToString(), HasSubstr("--storage-dir"));
  EXPECT_EQ(node.OpenStore(), absl::OkStatus());
}

}  // namespace
}  // namespace rasputin::server
