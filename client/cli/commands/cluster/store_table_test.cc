// The tables of stores.

#include "client/cli/commands/cluster/store_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/nodes/node_of_store.h"

namespace rasputin::client {
namespace {

using testing::ElementsAre;

StoreStatusList Stores(const std::vector<std::string>& programs) {
  StoreStatusList stores;
  for (const std::string& program : programs) {
    admin::v1::StoreStatus* one = stores.Add();
    one->mutable_store()->set_store_id(static_cast<uint64_t>(stores.size()));
    one->mutable_store()->set_client_address("c:1");
    one->mutable_store()->set_peer_address("p:2");
    one->set_reachable(true);
    one->set_program(program);
  }
  return stores;
}

std::vector<std::string> ProgramTexts(const StoreStatusList& stores) {
  std::vector<std::string> texts;
  for (const auto& one : stores) texts.push_back(ProgramText(one, stores));
  return texts;
}

TEST(ProgramTexts, NameCommitsOnlyWhereNothingElseDiffers) {
  EXPECT_THAT(ProgramTexts(Stores({"0.2.0 (a)", "0.2.0 (a)", "0.3.0 (b)", "0.3.0 (c)"})),
              ElementsAre("0.2.0", "0.2.0", "0.3.0 (b)", "0.3.0 (c)"));
}

TEST(StoreTables, ShowTheSameFactsAndNoZeroForWhatIsNotKnown) {
  StoreStatusList stores = Stores({"0.2.0 (a)", ""});
  stores[0].set_replicas(7);
  stores[0].set_ranges(7);
  stores[0].set_leaders(4);
  (*stores[0].mutable_store()->mutable_locality())["zone"] = "a";
  type::v1::StoreLoad* load = stores[0].mutable_load();
  load->set_requests_per_second(1200);
  load->set_used_bytes(2048);
  load->set_available_bytes(1024);
  load->set_capacity_bytes(4096);
  stores[1].set_reachable(false);
  stores[1].set_ranges(6);
  stores[1].mutable_store()->set_state(type::v1::STORE_STATE_DRAINING);
  EXPECT_EQ(ClusterStatusTable(stores),
            "STORE  CLIENTS  PEERS  REACHABLE  REPLICAS  LEADERS  WANTED    VERSION  REQUESTS/S  "
            "USED     FREE     LOCALITY\n"
            "1      c:1      p:2    yes        7         4        active    0.2.0    1,200       "
            "2.0 KiB  1.0 KiB  zone=a\n"
            "2      c:1      p:2    no         6         -        draining  -        -           "
            "-        -        -\n");
  EXPECT_EQ(StoreListOf(stores, true).text,
            "STORE  STATE  WANTED    RANGES  LEADERS  CLIENTS  PEERS  LOCALITY  VERSION  "
            "REQUESTS/S  USED     FREE\n"
            "1      alive  active    7       4        c:1      p:2    zone=a    0.2.0    "
            "1,200       2.0 KiB  1.0 KiB\n"
            "2      dead   draining  6       -        c:1      p:2    -         -        "
            "-           -        -\n");
  EXPECT_EQ(StoreListOf(stores, true).json[0]["available_bytes"], 1024);
  EXPECT_TRUE(StoreListOf(stores, false).json[0]["ranges"].is_null());
  EXPECT_TRUE(StoreListOf(stores, true).json[1]["used_bytes"].is_null());
}

// The stores 1 and 3 are those of one node.
StoreStatusList StoresOfTwoNodes() {
  StoreStatusList stores = Stores({"0.4.0", "0.4.0", "0.4.0"});
  for (admin::v1::StoreStatus& one : stores) {
    const uint64_t id = one.store().store_id();
    one.mutable_store()->set_client_address("h:888" + std::to_string(id));
    one.mutable_store()->set_peer_address("h:777" + std::to_string(id));
    one.set_replicas(id);
    one.set_ranges(id);
    one.set_leaders(1);
    one.mutable_load()->set_used_bytes(1024);
    one.mutable_load()->set_available_bytes(1024 * (5 - id));
    one.mutable_load()->set_capacity_bytes(8192);
  }
  api::SetNode("h:7771", 2, stores[2].mutable_store());
  return stores;
}

TEST(StoreTables, TheStatusHasOneRowForANodeWithItsSumsAndItsWorstState) {
  StoreStatusList stores = StoresOfTwoNodes();
  EXPECT_EQ(ClusterStatusTable(stores),
            "STORE  CLIENTS  PEERS   REACHABLE  REPLICAS  LEADERS  WANTED  VERSION  REQUESTS/S  "
            "USED     FREE\n"
            "1,3    h:8881   h:7771  yes        4         2        active  0.4.0    0           "
            "2.0 KiB  2.0 KiB\n"
            "2      h:8882   h:7772  yes        2         1        active  0.4.0    0           "
            "1.0 KiB  3.0 KiB\n");
  stores[0].set_reachable(false);
  stores[0].set_leaders(0);
  stores[2].mutable_store()->set_state(type::v1::STORE_STATE_DRAINING);
  EXPECT_THAT(ClusterStatusTable(stores),
              testing::ContainsRegex("1 of 2 down +4 +1 +1 of 2 draining +0.4.0"));
}

TEST(StoreTables, TheListAndItsJsonNameTheNodeOfEachStore) {
  const StoreStatusList stores = StoresOfTwoNodes();
  EXPECT_THAT(StoreListOf(stores, true).text, testing::ContainsRegex("\n3 [^=]* h:7771 +2\n"));
  const Json json = StoreListOf(stores, true).json;
  EXPECT_EQ(json[0]["node"], "h:7771");
  EXPECT_EQ(json[2]["node"], "h:7771");
  EXPECT_EQ(json[2]["store_number"], 2);
  EXPECT_FALSE(json[1].contains("node") || json[1].contains("store_number"));
}

TEST(FindNode, TakesAnyAddressOfANodeAndAHostThatHasNoOtherNode) {
  StoreStatusList stores = StoresOfTwoNodes();
  for (const char* name : {"h:7771", "h:8881", "h:7773"}) {
    EXPECT_THAT(StoreIdsOf(FindNode(stores, name).value()), ElementsAre(1, 3));
  }
  EXPECT_EQ(FindNode(stores, "h").status().message(),
            "'h' fits several nodes; name one of h:7771, h:7772");
  EXPECT_FALSE(FindNode(stores, "h:1").ok());
  stores[1].mutable_store()->set_peer_address("[::1]:7770");
  stores[1].mutable_store()->set_client_address("[::1]:8880");
  EXPECT_THAT(StoreIdsOf(FindNode(stores, "h").value()), ElementsAre(1, 3));
  EXPECT_THAT(StoreIdsOf(FindNode(stores, "::1").value()), ElementsAre(2));
}

}  // namespace
}  // namespace rasputin::client
