// Tests how a store learns that it was retired, or that the others have moved.

#include "server/node/membership/membership_watch.h"

#include <cstdint>
#include <fstream>
#include <map>
#include <string>
#include <vector>

#include "consensus/core/types.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rasputin/type/v1/range.pb.h"
#include "server/loop/turn/log_lines.h"
#include "server/net/peer/testing/fake_peers.h"
#include "server/node/bootstrap/testing/test_node.h"
#include "server/node/storage/testing/temp_store.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Pair;

class MembershipWatchTest : public ::testing::Test, protected TempStore {
 protected:
  MembershipWatchTest() {
    EXPECT_TRUE(store->Adopt(TestManifest()).ok());
    watch_.Start();
  }
  NodeInfo Node() const {
    NodeInfo node = TestNode({"seed:1"});
    node.storage_dir = path;
    return node;
  }
  MembershipWatch::Ports Ports() {
    MembershipWatch::Ports ports;
    ports.call_peer = peers_.Caller();
    ports.now = [this] { return consensus::Instant(scheduler_.elapsed()); };
    ports.run_in_loop = [](const auto& work) { work(); };
    ports.found = [this](auto id, const std::string& address) { found_[id.value()] = address; };
    ports.retired_changed = [this](const std::string& text) { changes_.push_back(text); };
    return ports;
  }
  void ReadListWithOnly(uint64_t id) {
    type::v1::StoreDescriptor listed;
    listed.set_store_id(id);
    watch_.OnStoreList({listed});
  }

  FakePeers peers_;
  ManualScheduler scheduler_;
  std::map<uint64_t, std::string> found_;
  std::vector<std::string> changes_;
  MembershipWatch watch_{Node(), store.get(), &scheduler_, Ports()};
};

TEST_F(MembershipWatchTest, ReportsEachChangeOnce) {
  for (const uint64_t id : {1, 2, 2, 1}) ReadListWithOnly(id);
  EXPECT_THAT(changes_, ElementsAre(HasSubstr("taken off the list"), ""));
}

TEST_F(MembershipWatchTest, APodThatIsAboutToStopRefusesNobody) {
  ASSERT_TRUE(std::ofstream(path + "/LEAVING").good());
  ReadListWithOnly(2);
  EXPECT_EQ(watch_.RetiredText(), "");
  EXPECT_TRUE(changes_.empty());
}

TEST_F(MembershipWatchTest, AsksOthersOnlyWhenItsListIsStale) {
  ReadListWithOnly(1);
  peers_.Add("n2:1", kTestCluster, 2);
  peers_.list.add_stores()->set_store_id(2);
  scheduler_.Advance(14'999);
  EXPECT_EQ(peers_.calls, 0);
  scheduler_.Advance(1);
  EXPECT_EQ(watch_.RetiredText(), "") << "one answer may be that of an old copy";
  scheduler_.Advance(3000);
  EXPECT_THAT(watch_.RetiredText(), HasSubstr("store 1 of this node"));
}

TEST_F(MembershipWatchTest, FindsListedStoresAtNewAddressesAndIgnoresAnEmptyList) {
  peers_.Add("seed:1", kTestCluster, 2);
  peers_.Add("n3:1", kTestCluster, 9);
  scheduler_.Advance();
  EXPECT_THAT(found_, ElementsAre(Pair(2u, "seed:1")));
  EXPECT_EQ(watch_.RetiredText(), "");
}

TEST_F(MembershipWatchTest, IgnoresTheListOfAnotherClusterAtAMembersClientAddress) {
  peers_.Add("n2:1", kTestCluster, 2).set_client_address("stranger:1");
  peers_.Add("stranger:1", kTestCluster + 1, 2);
  peers_.list.add_stores()->set_store_id(2);
  for (const uint64_t told : {uint64_t{0}, uint64_t{kTestCluster + 1}}) {
    peers_.list.set_cluster_id(told);
    scheduler_.Advance(30'000);
    EXPECT_EQ(watch_.RetiredText(), "");
  }
  peers_.list.set_cluster_id(kTestCluster);
  scheduler_.Advance(30'000);
  EXPECT_NE(watch_.RetiredText(), "");
}

TEST_F(MembershipWatchTest, IgnoresOtherClustersAndLogsItsIsolationOnce) {
  LogLines log;
  peers_.Add("n2:1", kTestCluster + 1, 2);
  peers_.list.add_stores()->set_store_id(2);
  scheduler_.Advance(3000);
  EXPECT_TRUE(log.lines.empty());
  scheduler_.Advance(6000);
  EXPECT_EQ(watch_.RetiredText(), "");
  EXPECT_THAT(log.lines, ElementsAre(HasSubstr("No other store")));
}

TEST_F(MembershipWatchTest, EndsAtShutdown) {
  scheduler_.shutdown = true;
  scheduler_.Advance();
  EXPECT_TRUE(scheduler_.idle());
}

}  // namespace
}  // namespace rasputin::server
