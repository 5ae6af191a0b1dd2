// Tests when a node repeats its attempt to join, and what it says meanwhile.

#include "server/node/bootstrap/join_loop.h"

#include <string>

#include "absl/status/status.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "range/types/formats.h"
#include "server/loop/turn/log_lines.h"
#include "server/net/peer/testing/fake_peers.h"
#include "server/node/bootstrap/bootstrap_service.h"
#include "server/node/bootstrap/node_info.h"
#include "server/node/bootstrap/testing/test_node.h"
#include "server/node/storage/testing/temp_store.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class JoinLoopTest : public ::testing::Test, protected TempStore {
 protected:
  JoinLoopTest() { loop_.Start({}); }

  JoinLoop::Ports Ports() {
    JoinLoop::Ports ports;
    ports.call_peer = peers_.Caller();
    ports.set_awaited = [this](const std::string&, bool soon) { soon_ = soon; };
    ports.set_lost = [this](const std::string& text) { lost_ = text; };
    ports.fatal = [this](const absl::Status& error) { fatal_ = error; };
    return ports;
  }

  const NodeInfo node_ = TestNode({"n2:1"});
  FakePeers peers_;
  ManualScheduler scheduler_;
  bool soon_ = false;
  std::string lost_;
  absl::Status fatal_;
  BootstrapService service_{node_, 3, store.get(), &scheduler_, {peers_.Caller(), {}, {}, {}}};
  JoinLoop loop_{node_, store.get(), service_.cluster_init(), &scheduler_, Ports()};
};

TEST_F(JoinLoopTest, RepeatsWithOneTokenUntilTheClusterGivesAnId) {
  peers_.Add("n2:1", kTestCluster, 2);
  scheduler_.Advance();
  EXPECT_THAT(loop_.waiting_text(), HasSubstr("no quorum"));
  EXPECT_TRUE(soon_);
  peers_.new_store_id = 4;
  scheduler_.Advance(2000);
  EXPECT_TRUE(store->is_open());
  EXPECT_EQ(peers_.join_tokens.at(0), peers_.join_tokens.at(1));
  EXPECT_TRUE(scheduler_.idle());
}

TEST_F(JoinLoopTest, AsksNoOlderClusterForAnId) {
  peers_.new_store_id = 4;
  peers_.cluster_version = range::kOldestClusterVersion - 1;
  for (const uint32_t known : {range::kOldestClusterVersion - 1, range::kOldestClusterVersion}) {
    peers_.Add("n2:1", kTestCluster, 2).set_known_version(known);
    scheduler_.Advance(2000);
    EXPECT_THAT(loop_.waiting_text(), HasSubstr("upgrade its nodes first"));
    EXPECT_THAT(peers_.join_tokens, IsEmpty());
  }
  peers_.cluster_version = range::kOldestClusterVersion;
  peers_.nodes["n2:1"].set_client_address("hidden:2");
  scheduler_.Advance(2000);
  EXPECT_THAT(loop_.waiting_text(), HasSubstr("has not told the cluster version"));
  EXPECT_THAT(peers_.join_tokens, IsEmpty());
  peers_.nodes["n2:1"].set_client_address("n2:1");
  scheduler_.Advance(2000);
  EXPECT_TRUE(store->is_open());
}

TEST_F(JoinLoopTest, LogsTheSameObstacleOnceAndEndsAtShutdown) {
  LogLines log;
  loop_.ReportNoStore(/*soon=*/true);
  EXPECT_THAT(log.lines, IsEmpty());
  scheduler_.Advance(5000);
  EXPECT_THAT(log.lines, ElementsAre(HasSubstr("none of them answers")));
  EXPECT_FALSE(soon_);
  scheduler_.shutdown = true;
  scheduler_.Advance(1000);
  EXPECT_TRUE(scheduler_.idle());
}

TEST_F(JoinLoopTest, WithAPermitItNamesTheMissingSeedsAndDoesNotAdviseInit) {
  NodeInfo node = TestNode({"n1:1", "n2:1", "n3:1", "n4:1"});
  node.init_permit = "FOUNDER";
  peers_.Add("n3:1", /*cluster=*/0, 0);
  JoinLoop loop(node, store.get(), service_.cluster_init(), &scheduler_, Ports());
  loop.Start({});
  scheduler_.Advance();
  EXPECT_THAT(loop.waiting_text(), HasSubstr("do not answer: n2:1, n4:1;"));
  EXPECT_THAT(loop.waiting_text(), ::testing::Not(HasSubstr("cluster init")));
}

TEST_F(JoinLoopTest, RetriesOpeningWithoutJoiningAgainUnlessTheStoreIsDamaged) {
  peers_.Add("n2:1", kTestCluster, 2);
  peers_.new_store_id = 4;
  open_result = absl::ResourceExhaustedError("disk full");
  scheduler_.Advance(3000);
  EXPECT_THAT(loop_.waiting_text(), HasSubstr("disk full"));
  EXPECT_THAT(peers_.join_tokens, SizeIs(1));
  open_result = absl::DataLossError("bad block");
  scheduler_.Advance(1000);
  EXPECT_EQ(fatal_, open_result);
  EXPECT_TRUE(scheduler_.idle());
}

TEST_F(JoinLoopTest, AFoundingNodeWithoutDataTellsClientsAndDoesNotJoin) {
  peers_.Add("n2:1", kTestCluster, 2).add_seed_peers("n1:1");
  scheduler_.Advance();
  EXPECT_THAT(lost_, HasSubstr("--join-as-new-store"));
  EXPECT_THAT(peers_.join_tokens, IsEmpty());
}

}  // namespace
}  // namespace rasputin::server
