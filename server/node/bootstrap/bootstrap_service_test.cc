// Tests that every bootstrap call gets one answer, and that only Probe runs on the caller's thread.

#include "server/node/bootstrap/bootstrap_service.h"

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/front/ports/ports.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/peer/peer_listener.h"
#include "server/net/peer/testing/fake_peers.h"
#include "server/node/bootstrap/testing/test_node.h"
#include "server/node/storage/testing/temp_store.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

class BootstrapServiceTest : public ::testing::Test, protected TempStore {
 protected:
  BootstrapService::Ports Ports() {
    BootstrapService::Ports ports;
    ports.call_peer = peers_.Caller();
    ports.ranges_have_leaders = [this] { return ++leader_polls_ >= 2; };
    ports.finish_init = [this](const CallResult& result) { answers_.push_back(result); };
    ports.start_join = [](const absl::Cord& request, auto, const auto& done) {
      CallResult echo;
      echo.body = request;
      done(echo);
    };
    return ports;
  }
  void Call(const std::string& name, const std::string& request = "") {
    for (const InboundCallMethod& method : service_.PeerMethods()) {
      if (method.path != kPeerService + name) continue;
      method.handle(absl::Cord(request),
                    [this](const auto& result) { answers_.push_back(result); });
    }
  }

  FakePeers peers_;
  ManualScheduler scheduler_;
  int leader_polls_ = 0;
  std::vector<CallResult> answers_;
  BootstrapService service_{TestNode({}), 3, store.get(), &scheduler_, Ports()};
};

TEST_F(BootstrapServiceTest, InitAnswersOnceTheRangesHaveLeaders) {
  ASSERT_TRUE(service_.StartInit());
  EXPECT_FALSE(store->is_open());
  scheduler_.Advance();
  EXPECT_EQ(leader_polls_, 2);
  admin::v1::InitResponse response;
  ASSERT_TRUE(response.ParseFromString(std::string(answers_.at(0).body)));
  EXPECT_EQ(response.cluster_id(), store->manifest().value().cluster_id());
  EXPECT_TRUE(store->storage_dir()->IsInitializationComplete());
}

TEST_F(BootstrapServiceTest, InitReportsAStoreThatCannotBeOpened) {
  open_result = absl::ResourceExhaustedError("disk full");
  ASSERT_TRUE(service_.StartInit());
  scheduler_.Advance();
  EXPECT_EQ(answers_.at(0).message, "disk full");
}

TEST_F(BootstrapServiceTest, BootstrapAndJoinRunInTheBackground) {
  peer::v1::BootstrapRequest request;
  *request.mutable_versioned_manifest() = TestManifest();
  Call("Bootstrap", request.SerializeAsString());
  Call("Join", "the request");
  EXPECT_TRUE(answers_.empty());
  scheduler_.Advance();
  EXPECT_TRUE(store->is_open());
  EXPECT_EQ(answers_.at(1).body, "the request");
}

TEST_F(BootstrapServiceTest, RefusesAMalformedBootstrap) {
  Call("Bootstrap", "\xff");
  EXPECT_EQ(answers_.at(0).code, absl::StatusCode::kInvalidArgument);
  EXPECT_TRUE(scheduler_.idle());
}

TEST_F(BootstrapServiceTest, AFullSchedulerRefusesEverythingButProbe) {
  scheduler_.full = true;
  EXPECT_FALSE(service_.StartInit());
  for (const char* name : {"Initialize", "Bootstrap", "Join", "Probe"}) Call(name);
  ASSERT_EQ(answers_.size(), 4u);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(answers_[i].code, absl::StatusCode::kUnavailable);
  peer::v1::ProbeResponse probe;
  ASSERT_TRUE(probe.ParseFromString(std::string(answers_[3].body)));
  EXPECT_EQ(probe.peer_address(), "n1:1");
}

}  // namespace
}  // namespace rasputin::server
