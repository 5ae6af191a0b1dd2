// Drives the alarm and the leader of a keyspace through a real front end.

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "api/nodes/node_of_store.h"
#include "api/route/full_key.h"
#include "etcd/rpc.pb.h"
#include "server/front/ports/keyspace_report.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

TEST(EtcdAlarm, APutWorksAsSoonAsTheAlarmIsDisarmed) {
  FakeCluster cluster(1);
  type::v1::CollectionOptions options;
  options.set_quota_bytes(1500);
  cluster.CreateKeyspace("k8s", options);
  etcdserverpb::PutRequest put;
  put.set_key("a");
  for (const int bytes : {1000, 1000, 1}) {
    put.set_value(std::string(bytes, 'x'));
    ASSERT_TRUE(cluster.Call(1, Rpc::kEtcdPut, put).ok());
  }
  cluster.front(1).OnLeader(RangeId(api::kMetaRangeId), StoreId(1));
  cluster.Advance(std::chrono::seconds(2));
  const auto disarmed = [&cluster] {
    etcdserverpb::AlarmRequest request;
    request.set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
    request.set_alarm(etcdserverpb::NOSPACE);
    const FakeCall call = cluster.Call(1, Rpc::kEtcdAlarm, request);
    return call.Body<etcdserverpb::AlarmResponse>().alarms_size();
  };
  EXPECT_EQ(disarmed(), 0);
  EXPECT_FALSE(cluster.Call(1, Rpc::kEtcdPut, put).ok());

  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(4);
  compaction.set_physical(true);
  ASSERT_TRUE(cluster.Call(1, Rpc::kEtcdCompact, compaction).ok());
  EXPECT_EQ(disarmed(), 1);
  EXPECT_TRUE(cluster.Call(1, Rpc::kEtcdPut, put).ok());
}

TEST(EtcdMoveLeader, OnlyTheLeaderHandsOverAndOnlyToAVoter) {
  FakeCluster cluster(4, {}, 3);
  cluster.CreateKeyspace("k8s");
  const uint64_t range = cluster.RangeOf(api::KeyPrefix(cluster.keyspace))->range_id();
  cluster.SetLeader(range, 1);
  const auto move = [&cluster](uint64_t at, uint64_t to) {
    etcdserverpb::MoveLeaderRequest request;
    request.set_targetid(to);
    return cluster.Call(at, Rpc::kEtcdMoveLeader, request).result->message;
  };
  EXPECT_EQ(move(2, 3), "etcdserver: not leader");
  EXPECT_EQ(move(4, 3), "etcdserver: not leader");
  EXPECT_EQ(move(1, 4), "etcdserver: bad leader transferee");
  EXPECT_EQ(move(1, 0), "etcdserver: bad leader transferee");
  EXPECT_EQ(move(1, 1), "");
  EXPECT_EQ(cluster.Leader(range), 1u);
  EXPECT_EQ(move(1, 3), "");
  EXPECT_EQ(cluster.Leader(range), 3u);
}

// The replicas are on the stores 1 to 3, which are the second stores of the nodes 4 to 6.
class EtcdOnFurtherStores : public testing::Test {
 protected:
  void SetUp() override {
    cluster_.CreateKeyspace("k8s");
    range_ = cluster_.RangeOf(api::KeyPrefix(cluster_.keyspace))->range_id();
    cluster_.SetLeader(range_, 1);
    for (uint64_t id = 1; id <= 6; ++id) {
      const std::string host = "node" + std::to_string(id <= 3 ? id + 3 : id);
      storage::v1::MetaCommand command;
      type::v1::StoreDescriptor* const store = command.mutable_put_store()->mutable_store();
      store->set_store_id(id);
      store->set_peer_address(host + (id <= 3 ? ":7771" : ":7770"));
      store->set_client_address(host + (id <= 3 ? ":8881" : ":8880"));
      if (id <= 3) api::SetNode(host + ":7770", 2, store);
      if (id > 3) store->set_etcd_port(2379);
      cluster_.ApplyToMeta(command);
    }
    for (const uint64_t id : {4, 5, 6}) {
      ASSERT_TRUE(cluster_.Call(id, Rpc::kClusterListStores, admin::v1::ListStoresRequest()).ok());
    }
  }

  FakeCluster cluster_{6, {}, 3};
  uint64_t range_ = 0;
};

TEST_F(EtcdOnFurtherStores, TheMembersAndTheLeaderAreNodes) {
  const auto list = cluster_.Call(5, Rpc::kEtcdMemberList, etcdserverpb::MemberListRequest())
                        .Body<etcdserverpb::MemberListResponse>();
  ASSERT_EQ(list.members_size(), 3);
  EXPECT_EQ(list.members(0).id(), 4u);
  EXPECT_EQ(list.members(0).clienturls(0), "http://node4:2379");
  for (const uint64_t id : {4, 5, 6}) {
    const auto status = cluster_.Call(id, Rpc::kEtcdStatus, etcdserverpb::StatusRequest())
                            .Body<etcdserverpb::StatusResponse>();
    EXPECT_EQ(status.header().member_id(), id);
    EXPECT_EQ(status.leader(), 4u);
  }
}

TEST_F(EtcdOnFurtherStores, TheLeadingNodeHandsOverToTheReplicaOfAnother) {
  const auto move = [this](uint64_t at, uint64_t to) {
    etcdserverpb::MoveLeaderRequest request;
    request.set_targetid(to);
    return cluster_.Call(at, Rpc::kEtcdMoveLeader, request).result->message;
  };
  EXPECT_EQ(move(5, 6), "etcdserver: not leader");
  EXPECT_EQ(move(4, 3), "etcdserver: bad leader transferee");
  EXPECT_EQ(move(4, 6), "");
  EXPECT_EQ(cluster_.Leader(range_), 3u);
}

TEST_F(EtcdOnFurtherStores, ANodeReadsAndHashesItsOwnReplicaWhileItIsCutOff) {
  etcdserverpb::RangeRequest read;
  read.set_key("a");
  ASSERT_TRUE(cluster_.Call(5, Rpc::kEtcdRange, read).ok());
  read.set_serializable(true);
  for (const uint64_t other : {1, 3, 4, 6}) {
    cluster_.held.insert({5, other});
    cluster_.held.insert({2, other});
  }
  const Instant began = cluster_.now.boot;
  EXPECT_TRUE(cluster_.Call(5, Rpc::kEtcdRange, read).ok());
  EXPECT_LT(cluster_.now.boot - began, std::chrono::milliseconds(100));
  EXPECT_TRUE(cluster_.Call(5, Rpc::kEtcdHashKV, etcdserverpb::HashKVRequest()).ok());
}

TEST(EtcdLeaderChanges, ALeaderCountsOnceEachTimeThatItIsLearnt) {
  FakeCluster cluster;
  cluster.CreateKeyspace("k8s");
  const RangeId range(cluster.RangeOf(api::KeyPrefix(cluster.keyspace))->range_id());
  ASSERT_TRUE(cluster.Call(3, Rpc::kEtcdStatus, etcdserverpb::StatusRequest()).ok());
  cluster.front(3).OnLeader(range, StoreId());
  const uint64_t before = cluster.front(3).ListKeyspaces().at(0).leader_changes;
  for (const uint64_t leader : {1, 1, 0, 1, 2}) cluster.front(3).OnLeader(range, StoreId(leader));
  cluster.front(3).OnLeader(RangeId(api::kMetaRangeId), StoreId(2));
  EXPECT_EQ(cluster.front(3).ListKeyspaces().at(0).leader_changes, before + 3);
}

}  // namespace
}  // namespace rasputin::server
