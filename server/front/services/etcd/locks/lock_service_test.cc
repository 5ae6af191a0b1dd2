// Tests locks and elections through the front ends of a fake cluster.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "etcd/election.pb.h"
#include "etcd/lock.pb.h"
#include "server/front/services/etcd/locks/lock_requests.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

class LockServiceTest : public testing::Test {
 protected:
  LockServiceTest() {
    cluster.CreateKeyspace("k");
    for (const int64_t lease : {10, 11, 12}) {
      etcdserverpb::LeaseGrantRequest grant;
      grant.set_id(lease);
      grant.set_ttl(600);
      EXPECT_TRUE(cluster.Call(1, Rpc::kEtcdLeaseGrant, grant).ok());
    }
  }

  // A request for a lock is also one for a campaign without a value.
  void Contend(uint64_t store, Rpc method, int64_t lease, FakeCall* call) {
    v3lockpb::LockRequest request;
    request.set_name("n");
    request.set_lease(lease);
    cluster.Start(store, method, request.SerializeAsString(), call);
    Pass();
  }
  void Pass() { cluster.Advance(std::chrono::milliseconds(100)); }
  void Unlock(const std::string& key) {
    v3lockpb::UnlockRequest request;
    request.set_key(key);
    EXPECT_TRUE(cluster.Call(1, Rpc::kEtcdUnlock, request).ok());
    Pass();
  }

  FakeCall first, second, third;
  FakeCluster cluster;
};

TEST(ContenderKey, PrintsTheLeaseAsGoDoes) {
  EXPECT_EQ(ContenderKey("n", 255), "n/ff");
  EXPECT_EQ(ContenderKey("n", INT64_MIN), "n/-8000000000000000");
}

TEST_F(LockServiceTest, PassesTheLockOverAWaiterThatHasGone) {
  Contend(1, Rpc::kEtcdLock, 10, &first);
  Contend(2, Rpc::kEtcdLock, 11, &second);
  Contend(3, Rpc::kEtcdLock, 12, &third);
  ASSERT_TRUE(first.ok());
  EXPECT_EQ(first.Body<v3lockpb::LockResponse>().key(), "n/a");
  cluster.front(2).Cancel(second.id);
  Pass();
  EXPECT_FALSE(third.result.has_value());
  Unlock("n/a");
  ASSERT_TRUE(third.ok());
  EXPECT_EQ(third.Body<v3lockpb::LockResponse>().key(), "n/c");
}

TEST_F(LockServiceTest, AWaiterFailsAsSoonAsItsLeaseEnds) {
  Contend(1, Rpc::kEtcdLock, 10, &first);
  Contend(2, Rpc::kEtcdLock, 11, &second);
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(11);
  ASSERT_TRUE(cluster.Call(3, Rpc::kEtcdLeaseRevoke, revoke).ok());
  Pass();
  EXPECT_EQ(second.result.value().message, "mutex: session is expired");
}

TEST_F(LockServiceTest, DeletesTheKeyOfACallThatGoesDuringItsWrite) {
  v3lockpb::LockRequest request;
  request.set_name("n");
  request.set_lease(10);
  cluster.stores_that_hold = {1, 2, 3};
  cluster.Start(1, Rpc::kEtcdLock, request.SerializeAsString(), &first);
  cluster.Settle();
  cluster.front(1).Cancel(first.id);
  for (const uint64_t store : {1, 2, 3}) cluster.Release(store);
  Pass();
  Contend(2, Rpc::kEtcdLock, 11, &second);
  EXPECT_TRUE(second.ok());
}

TEST_F(LockServiceTest, DeletesTheKeyOfACallWhoseWriteHasTimedOut) {
  bool executing = false;
  cluster.intercept = [&](StoreId store, const range::Request& request) {
    std::optional<range::Response> response;
    if (executing || request.operation != kv::Operation::kKeyspaceWrite) return response;
    executing = true;
    cluster.Execute(store, request);
    executing = false;
    response.emplace().outcome = range::Outcome::kOutcomeUnknown;
    return response;
  };
  Contend(1, Rpc::kEtcdLock, 10, &first);
  cluster.RunUntilDone(first);
  EXPECT_EQ(first.result->message, "etcdserver: request timed out");
  cluster.intercept = nullptr;
  for (int i = 0; i < 50; ++i) Pass();
  Contend(2, Rpc::kEtcdLock, 11, &second);
  EXPECT_TRUE(second.ok());
}

TEST_F(LockServiceTest, ACallThatGoesLeavesTheKeyToARepetitionWithItsLease) {
  Contend(1, Rpc::kEtcdLock, 10, &first);
  Contend(2, Rpc::kEtcdLock, 11, &second);
  Contend(3, Rpc::kEtcdLock, 11, &third);
  cluster.front(2).Cancel(second.id);
  Pass();
  Unlock("n/a");
  ASSERT_TRUE(third.ok());
  EXPECT_EQ(third.Body<v3lockpb::LockResponse>().key(), "n/b");
}

TEST_F(LockServiceTest, TwoWaitersWithOneLeaseBothWin) {
  Contend(1, Rpc::kEtcdLock, 10, &first);
  Contend(2, Rpc::kEtcdLock, 11, &second);
  Contend(3, Rpc::kEtcdLock, 11, &third);
  Unlock("n/a");
  EXPECT_TRUE(second.ok());
  EXPECT_TRUE(third.ok());
}

TEST_F(LockServiceTest, AWaiterWithoutItsKeyDoesNotWin) {
  Contend(1, Rpc::kEtcdLock, 10, &first);
  Contend(2, Rpc::kEtcdLock, 11, &second);
  Unlock("n/b");
  Unlock("n/a");
  ASSERT_TRUE(second.result.has_value());
  EXPECT_EQ(second.result->message, "mutex: session is expired");
}

TEST_F(LockServiceTest, AnObserverSeesEachLeaderAndValue) {
  v3electionpb::LeaderRequest election;
  election.set_name("n");
  EXPECT_EQ(cluster.Call(1, Rpc::kEtcdLeader, election).result->message, "election: no leader");
  cluster.Open(3, Rpc::kEtcdObserve, election, &third);
  Contend(1, Rpc::kEtcdCampaign, 10, &first);
  Contend(2, Rpc::kEtcdCampaign, 11, &second);
  ASSERT_TRUE(first.ok());
  v3electionpb::ProclaimRequest proclaim;
  *proclaim.mutable_leader() = first.Body<v3electionpb::CampaignResponse>().leader();
  proclaim.set_value("v");
  EXPECT_TRUE(cluster.Call(1, Rpc::kEtcdProclaim, proclaim).ok());
  v3electionpb::ResignRequest resign;
  *resign.mutable_leader() = proclaim.leader();
  EXPECT_TRUE(cluster.Call(1, Rpc::kEtcdResign, resign).ok());
  Pass();
  EXPECT_TRUE(second.ok());
  EXPECT_EQ(cluster.Call(1, Rpc::kEtcdProclaim, proclaim).result->message, "election: not leader");
  std::vector<std::string> seen;
  for (const auto& page : third.TakePages<v3electionpb::LeaderResponse>()) {
    seen.push_back(page.kv().key() + "=" + page.kv().value());
  }
  EXPECT_EQ(seen, (std::vector<std::string>{"n/a=", "n/a=v", "n/b="}));
}

}  // namespace
}  // namespace rasputin::server
