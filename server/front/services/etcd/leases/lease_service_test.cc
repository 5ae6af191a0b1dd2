// Checks leases and the status of a keyspace through the front ends of a fake cluster.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/route/full_key.h"
#include "etcd/rpc.pb.h"
#include "kv/etcd/keyspace_type.h"
#include "range/client_leases/client_lease_keeper.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

namespace pb = etcdserverpb;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;

// Gives the keyspace's range a real keeper. Store 1 leads, and store 2 takes the calls.
class EtcdLeaseCalls : public testing::Test {
 protected:
  EtcdLeaseCalls() {
    cluster_.intercept = [this](StoreId store, const range::Request& request) {
      return Serve(store, request);
    };
    cluster_.CreateKeyspace("k");
    const uint64_t range = cluster_.RangeOf(api::FullKey(cluster_.keyspace, ""))->range_id();
    cluster_.SetLeader(range, 1);
    cluster_.front(1).OnLeader(RangeId(range), StoreId(1));
    cluster_.Settle();
  }

  std::optional<range::Response> Serve(StoreId store, const range::Request& request) {
    if (!kv::IsOfKeyspaces(request.operation) ||
        cluster_.Leader(request.range.value()) != store.value()) {
      return std::nullopt;
    }
    const consensus::Term term(1);
    range::Response response;
    if (request.operation == kv::Operation::kKeyspaceExpire && loses_expiries_) {
      response.outcome = range::Outcome::kOutcomeUnknown;
      return response;
    }
    if (request.operation != kv::Operation::kKeyspaceLeaseRead) {
      keeper_.OnKeyspaceCommand(cluster_.now.boot, term,
                                {0, 0, 0, 0, {}, request.operation, request.body});
      return std::nullopt;
    }
    kv::RangeScope scope{request.range.value(), api::CollectionOf(request.first_key)};
    scope.item_type = &kv::KeyspaceType();
    response.body = keeper_
                        .ReadKeyspace({cluster_.now.boot, term, request.generation, true}, scope,
                                      request.body, *cluster_.engine())
                        .value()
                        .response;
    return response;
  }

  void Pass(int ms) {
    for (; ms > 0; ms -= 10) cluster_.Advance(std::chrono::milliseconds(10));
  }
  FakeCall Grant(int64_t id, int64_t ttl) {
    pb::LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(ttl);
    return cluster_.Call(2, Rpc::kEtcdLeaseGrant, request);
  }
  void Attach(const std::string& key, int64_t id) {
    pb::PutRequest request;
    request.set_key(key);
    request.set_lease(id);
    ASSERT_TRUE(cluster_.Call(2, Rpc::kEtcdPut, request).ok());
  }
  pb::LeaseTimeToLiveResponse Describe(int64_t id) {
    pb::LeaseTimeToLiveRequest request;
    request.set_id(id);
    request.set_keys(true);
    return cluster_.Call(2, Rpc::kEtcdLeaseTimeToLive, request).Body<pb::LeaseTimeToLiveResponse>();
  }
  static pb::LeaseKeepAliveRequest Renewal(int64_t id) {
    pb::LeaseKeepAliveRequest request;
    request.set_id(id);
    return request;
  }
  std::vector<std::pair<int64_t, int64_t>> TakeRenewals() {
    std::vector<std::pair<int64_t, int64_t>> renewals;
    for (const auto& page : stream_.TakePages<pb::LeaseKeepAliveResponse>()) {
      renewals.emplace_back(page.id(), page.ttl());
    }
    return renewals;
  }

  FakeCall stream_;
  range::ClientLeaseKeeper keeper_;
  bool loses_expiries_ = false;
  FakeCluster cluster_;
};

TEST_F(EtcdLeaseCalls, GrantListAndRevokeAsEtcdDoes) {
  EXPECT_EQ(Grant(7, -1).Body<pb::LeaseGrantResponse>().ttl(), 2);
  EXPECT_EQ(Grant(7, 5).result->message, "etcdserver: lease already exists");
  EXPECT_EQ(Grant(8, 9'000'000'001).result->message, "etcdserver: too large lease TTL");
  EXPECT_GT(Grant(0, 5).Body<pb::LeaseGrantResponse>().id(), 0);
  EXPECT_EQ(cluster_.Call(2, Rpc::kEtcdLeaseLeases, pb::LeaseLeasesRequest())
                .Body<pb::LeaseLeasesResponse>()
                .leases_size(),
            2);
  Attach("b", 7);
  Attach("a", 7);
  EXPECT_THAT(Describe(7).keys(), ElementsAre("a", "b"));
  pb::LeaseRevokeRequest revoke;
  revoke.set_id(7);
  const FakeCall revoked = cluster_.Call(2, Rpc::kEtcdLeaseRevoke, revoke);
  EXPECT_EQ(revoked.Body<pb::LeaseRevokeResponse>().header().revision(), 4);
  EXPECT_EQ(cluster_.Call(2, Rpc::kEtcdLeaseRevoke, revoke).result->message,
            "etcdserver: requested lease not found");
  EXPECT_EQ(Describe(7).ttl(), -1);
}

TEST_F(EtcdLeaseCalls, EndALeaseOneTimeToLiveAfterItsLastRenewal) {
  Grant(7, 2);
  Attach("a", 7);
  Pass(1500);
  cluster_.Open(2, Rpc::kEtcdLeaseKeepAlive, Renewal(7), &stream_);
  EXPECT_THAT(TakeRenewals(), ElementsAre(Pair(7, 2)));
  Pass(1990);
  EXPECT_EQ(Describe(7).grantedttl(), 2);
  Pass(100);
  EXPECT_EQ(Describe(7).ttl(), -1);
  EXPECT_EQ(Describe(7).header().revision(), 3);
}

TEST_F(EtcdLeaseCalls, HoldARenewalWhileTheEndIsProposed) {
  Grant(7, 2);
  Grant(8, 60);
  loses_expiries_ = true;
  Pass(2100);
  cluster_.Open(2, Rpc::kEtcdLeaseKeepAlive, Renewal(7), &stream_);
  cluster_.Send(Renewal(8), &stream_);
  Pass(200);
  EXPECT_THAT(TakeRenewals(), IsEmpty());
  loses_expiries_ = false;
  Pass(5000);
  EXPECT_THAT(TakeRenewals(), ElementsAre(Pair(7, 0), Pair(8, 60)));
}

TEST_F(EtcdLeaseCalls, AnswerAllRenewalsOfASlowClientBeforeTheStreamEnds) {
  Grant(7, 60);
  stream_.takes_pages = false;
  cluster_.Open(2, Rpc::kEtcdLeaseKeepAlive, Renewal(7), &stream_);
  cluster_.Send(Renewal(0), &stream_);
  cluster_.EndInput(&stream_);
  EXPECT_THAT(TakeRenewals(), ElementsAre(Pair(7, 60)));
  EXPECT_FALSE(stream_.result.has_value());
  cluster_.TakeWaitingPage(&stream_);
  EXPECT_THAT(TakeRenewals(), ElementsAre(Pair(0, 0)));
  EXPECT_TRUE(stream_.ok());
}

TEST_F(EtcdLeaseCalls, ShowAHealthyClusterUnderTheIdsOfItsStores) {
  const auto status =
      cluster_.Call(2, Rpc::kEtcdStatus, pb::StatusRequest()).Body<pb::StatusResponse>();
  EXPECT_EQ(status.header().member_id(), 2u);
  EXPECT_EQ(status.leader(), 1u);
  EXPECT_EQ(status.version(), "3.7.0");
  EXPECT_GT(status.dbsize(), 0);
  EXPECT_THAT(status.errors(), IsEmpty());
  const FakeCall members = cluster_.Call(2, Rpc::kEtcdMemberList, pb::MemberListRequest());
  EXPECT_EQ(members.Body<pb::MemberListResponse>().members_size(), 3);
  const FakeCall alarms = cluster_.Call(2, Rpc::kEtcdAlarm, pb::AlarmRequest());
  ASSERT_TRUE(alarms.ok());
  EXPECT_THAT(alarms.Body<pb::AlarmResponse>().alarms(), IsEmpty());
}

}  // namespace
}  // namespace rasputin::server
