// Tests which answers of other nodes keep a store from being opened.

#include "server/node/membership/identity_check.h"

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "range/types/formats.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/net/peer/testing/fake_peers.h"
#include "server/node/bootstrap/testing/test_node.h"
#include "server/node/storage/testing/temp_store.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;

constexpr uint64_t kOtherCluster = 88;

class IdentityCheckTest : public ::testing::Test {
 protected:
  // Returns the refusal, if any. The node is at the address of store 1, so other stores have moved.
  std::string Refusal(uint64_t store = 1) {
    storage::v1::StoreBook book;
    *book.mutable_stores() = TestManifest().bootstrap().stores();
    return std::string(check_.Check(TestManifest(store), book).message());
  }
  void ClaimFrom(const std::string& seed) {
    peers_.Add(seed, kOtherCluster, 9).add_seed_peers("n1:1");
  }

  FakePeers peers_;
  ManualScheduler scheduler_;
  absl::Status ended_;
  IdentityCheck check_{TestNode({"n1:1", "n2:1", "n3:1"}), &scheduler_, peers_.Caller(),
                       [this](const absl::Status& error) { ended_ = error; }, /*mute_wait=*/{}};
};

TEST_F(IdentityCheckTest, ClaimsMustOutnumberSilentSeedsAndBeUncontested) {
  EXPECT_EQ(Refusal(), "");
  ClaimFrom("n2:1");
  EXPECT_EQ(Refusal(), "");
  ClaimFrom("n3:1");
  EXPECT_THAT(Refusal(), HasSubstr("to cluster 88"));
  peers_.Add("n3:1", kTestCluster, 3);
  EXPECT_EQ(Refusal(), "");
}

TEST_F(IdentityCheckTest, AnotherClustersListCountsOnlyAgainstAStoreThatMoved) {
  peers_.Add("n2:1", kOtherCluster, 2);
  peers_.Add("n3:1", kOtherCluster, 3);
  peers_.list.add_stores()->set_peer_address("n1:1");
  EXPECT_EQ(Refusal(1), "");
  EXPECT_THAT(Refusal(2), HasSubstr("to cluster 88"));
}

TEST_F(IdentityCheckTest, AStoreMayMoveUnlessItStillRunsAtItsOldAddress) {
  EXPECT_EQ(Refusal(2), "");
  peers_.Add("n2:1", kTestCluster, 2);
  EXPECT_THAT(Refusal(2), HasSubstr("runs at n2:1"));
}

TEST_F(IdentityCheckTest, RefusesAStoreThatItsOwnClusterDeclaredLost) {
  peers_.Add("n2:1", kOtherCluster, 2).add_forgotten_store_ids(1);
  EXPECT_EQ(Refusal(), "");
  peers_.Add("n3:1", kTestCluster, 3).add_forgotten_store_ids(1);
  EXPECT_THAT(Refusal(), HasSubstr("declared lost"));
}

TEST_F(IdentityCheckTest, RefusesAnOlderDirectoryWhileItsClusterRunsAnOlderProgram) {
  storage::v1::StoreManifest older = TestManifest(1);
  older.set_format(11);
  older.set_cluster_version(11);
  older.mutable_bootstrap()->set_cluster_version(11);
  storage::v1::StoreBook book;
  *book.mutable_stores() = older.bootstrap().stores();
  peers_.Add("n2:1", kOtherCluster, 2).set_known_version(11);
  EXPECT_TRUE(check_.Check(older, book).ok());
  peers_.mute_address = "n3:1";
  EXPECT_THAT(check_.Check(older, book).ToString(), HasSubstr("n3:1 may still run"));
  // Behind a proxy, a node is mute until it starts.
  int mute_calls = 4;
  const auto through_proxy = [&](const std::string& address, auto&&... rest) {
    if (address != "n3:1") return absl::UnavailableError("nobody listens");
    if (--mute_calls == 0) peers_.mute_address = "none";
    return peers_.Caller()(address, rest...);
  };
  IdentityCheck patient(TestNode({"n1:1", "n2:1", "n3:1"}), &scheduler_, through_proxy, nullptr,
                        std::chrono::hours(1));
  EXPECT_TRUE(patient.Check(older, book).ok());
  EXPECT_EQ(mute_calls, 0);
  peers_.Add("n3:1", kTestCluster, 3).set_known_version(range::kOldestClusterVersion);
  EXPECT_THAT(check_.Check(older, book).ToString(), HasSubstr("n3:1 still runs an older program"));
  EXPECT_EQ(Refusal(), "");
  // A store that has taken the step must start even if an old node returns.
  older.set_format(range::kStoreFormat);
  EXPECT_TRUE(check_.Check(older, book).ok());
}

TEST_F(IdentityCheckTest, ClaimsOfLateSeedsEndTheProcess) {
  ASSERT_EQ(Refusal(), "");
  check_.WatchLateSeeds(TestManifest());
  scheduler_.Advance(30'000);
  EXPECT_TRUE(ended_.ok());
  ClaimFrom("n2:1");
  ClaimFrom("n3:1");
  scheduler_.Advance(3000);
  EXPECT_TRUE(absl::IsFailedPrecondition(ended_));
}

TEST_F(IdentityCheckTest, AsksOnlyTheOtherSeedsAndOnlyForAMinute) {
  check_.WatchLateSeeds(TestManifest());
  scheduler_.Advance(60'000);
  EXPECT_EQ(peers_.calls, 2 * 20);
  EXPECT_TRUE(scheduler_.idle());
}

TEST_F(IdentityCheckTest, ReusesItsProbesUntilTheyAreDiscarded) {
  peers_.Add("n2:1", kTestCluster, 2);
  ASSERT_EQ(Refusal(), "");
  peers_.Add("n3:1", kTestCluster, 3);
  EXPECT_EQ(check_.RecentProbes().size(), 1u);
  check_.DiscardProbes();
  EXPECT_EQ(check_.RecentProbes().size(), 2u);
}

}  // namespace
}  // namespace rasputin::server
