// The tables of stores.

#include "client/cli/cluster/store_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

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

TEST(ProgramTexts, NameCommitsOnlyWhereNothingElseDiffers) {
  EXPECT_THAT(ProgramTexts(Stores({"0.2.0 (a)", "0.2.0 (a)", "0.3.0 (b)", "0.3.0 (c)"})),
              ElementsAre("0.2.0", "0.2.0", "0.3.0 (b)", "0.3.0 (c)"));
}

TEST(ProgramTexts, SayWhatCanBeKnownOfProgramsThatDoNotTell) {
  StoreStatusList stores = Stores({"", "", ""});
  stores[1].mutable_version()->set_known(2);
  stores[2].set_reachable(false);
  EXPECT_THAT(ProgramTexts(stores), ElementsAre("0.1.0", ">0.1.0", "-"));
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
  EXPECT_EQ(StoreListTable(stores),
            "STORE  STATE  WANTED    RANGES  LEADERS  CLIENTS  PEERS  LOCALITY  VERSION  "
            "REQUESTS/S  USED     FREE\n"
            "1      alive  active    7       4        c:1      p:2    zone=a    0.2.0    "
            "1,200       2.0 KiB  1.0 KiB\n"
            "2      dead   draining  6       -        c:1      p:2    -         -        "
            "-           -        -\n");
  EXPECT_EQ(StoreStatusJson(stores[0], true)["available_bytes"], 1024);
  EXPECT_TRUE(StoreStatusJson(stores[0], false)["ranges"].is_null());
  EXPECT_TRUE(StoreStatusJson(stores[1], true)["used_bytes"].is_null());
}

}  // namespace
}  // namespace rasputin::client
