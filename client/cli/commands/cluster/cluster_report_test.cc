// What is said about pauses of an upgrade, and about plaintext.

#include "client/cli/commands/cluster/cluster_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/nodes/node_of_store.h"

namespace rasputin::client {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(UpgradeWarnings, TellAnOperatorsHoldFromTheFlag) {
  admin::v1::GetStatusResponse status;
  admin::v1::UpgradeStatus* upgrade = status.mutable_upgrade();
  upgrade->set_cluster_version(2);
  upgrade->set_newest_version(3);
  for (const uint64_t id : {1, 2, 3}) {
    admin::v1::StoreStatus* store = status.add_stores();
    store->mutable_store()->set_store_id(id);
    if (id != 2) store->mutable_version()->set_agrees_in_seconds(5);
    if (id != 3) upgrade->add_holding_store_ids(id);
  }
  status.mutable_stores(0)->mutable_version()->set_held_at(2);
  status.mutable_stores(2)->mutable_version()->set_held_at(1);  // That pause is over.
  EXPECT_THAT(UpgradeWarnings(status),
              ElementsAre(HasSubstr("is unfinished"), HasSubstr("hold at store 1 keeps"),
                          HasSubstr("--finish-upgrade-after-seconds=0 at store 2 keeps")));
  EXPECT_EQ(UpgradeJson(status)["held_store_ids"].dump(), "[1]");
}

TEST(PauseResultText, SaysWhoStillKeepsTheVersionAfterARelease) {
  admin::v1::HoldUpgradeResponse response;
  response.add_saved_store_ids(1);
  response.mutable_upgrade()->add_holding_store_ids(2);
  EXPECT_THAT(PauseResultText(response, /*release=*/true),
              HasSubstr("ended at store 1; the version is still kept by store 2"));
}

TEST(ClusterWarnings, ANodeIsNotCalledFreeOfPlaintextWhileOneOfItsStoresTakesSome) {
  admin::v1::GetStatusResponse status;
  for (const uint64_t id : {1, 4}) {
    admin::v1::StoreStatus* store = status.add_stores();
    store->mutable_store()->set_store_id(id);
    store->mutable_security()->set_tls(admin::v1::TLS_MODE_OPTIONAL);
  }
  status.mutable_stores(0)->mutable_store()->set_peer_address("a:7770");
  api::SetNode("a:7770", 2, status.mutable_stores(1)->mutable_store());
  status.mutable_stores(1)->mutable_security()->add_plaintext_callers()->set_address("10.0.0.9");
  EXPECT_THAT(ClusterWarnings(status, 0),
              ElementsAre(testing::MatchesRegex("stores 1, 4: .* used by client 10.0.0.9.*")));
}

}  // namespace
}  // namespace rasputin::client
