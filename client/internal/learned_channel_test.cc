// Shows that a channel to a learned address is ready only while it has the checked connection.

#include "client/internal/learned_channel.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <thread>

#include "client/testing/fake_server.h"
#include "rasputin/kv/v1/kv.grpc.pb.h"

namespace rasputin::client {
namespace {

constexpr uint64_t kFakeCluster = UINT64_MAX;
constexpr std::chrono::seconds kCheckPatience(60);

bool Sets(const LearnedChannel& learned) {
  grpc::ClientContext context;
  kv::v1::SetResponse response;
  return kv::v1::KvService::Stub(learned.channel()).Set(&context, {}, &response).ok();
}

TEST(LearnedChannel, IsNeverReadyForAnotherCluster) {
  const FakeServer server;
  const std::string any;
  LearnedChannel learned({}, server.address(), {kFakeCluster - 1, &any, &any});
  EXPECT_FALSE(learned.IsReady(kCheckPatience));
  EXPECT_EQ(server.Calls("LookupRange"), 1);
}

TEST(LearnedChannel, IsLostWithItsConnection) {
  std::optional<FakeServer> server(std::in_place);
  const std::string address = server->address();
  const std::string any;
  LearnedChannel learned({}, address, {kFakeCluster, &any, &any});
  ASSERT_TRUE(learned.IsReady(kCheckPatience));
  ASSERT_TRUE(Sets(learned));
  server.reset();
  EXPECT_FALSE(Sets(learned));
  while (learned.IsReady()) std::this_thread::yield();
  EXPECT_TRUE(learned.IsLost());
}

}  // namespace
}  // namespace rasputin::client
