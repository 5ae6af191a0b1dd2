// Drives the alarm and the leader of a keyspace through a real front end.

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "client/route/full_key.h"
#include "etcd/rpc.pb.h"
#include "range/types/formats.h"
#include "server/front/ports/keyspace_report.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

TEST(EtcdAlarm, APutWorksAsSoonAsTheAlarmIsDisarmed) {
  FakeCluster cluster(1, {}, 0, range::kKeyspacesClusterVersion);
  type::v1::CollectionOptions options;
  options.set_quota_bytes(1500);
  cluster.CreateKeyspace("k8s", options);
  etcdserverpb::PutRequest put;
  put.set_key("a");
  for (const int bytes : {1000, 1000, 1}) {
    put.set_value(std::string(bytes, 'x'));
    ASSERT_TRUE(cluster.Call(1, Rpc::kEtcdPut, put).ok());
  }
  cluster.front(1).OnLeader(RangeId(client::kMetaRangeId), StoreId(1));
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
  FakeCluster cluster(4, {}, 3, range::kKeyspacesClusterVersion);
  cluster.CreateKeyspace("k8s");
  const uint64_t range = cluster.RangeOf(client::KeyPrefix(cluster.keyspace))->range_id();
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

TEST(EtcdLeaderChanges, ALeaderCountsOnceEachTimeThatItIsLearnt) {
  FakeCluster cluster(3, {}, 0, range::kKeyspacesClusterVersion);
  cluster.CreateKeyspace("k8s");
  const RangeId range(cluster.RangeOf(client::KeyPrefix(cluster.keyspace))->range_id());
  ASSERT_TRUE(cluster.Call(3, Rpc::kEtcdStatus, etcdserverpb::StatusRequest()).ok());
  cluster.front(3).OnLeader(range, StoreId());
  const uint64_t before = cluster.front(3).ListKeyspaces().at(0).leader_changes;
  for (const uint64_t leader : {1, 1, 0, 1, 2}) cluster.front(3).OnLeader(range, StoreId(leader));
  cluster.front(3).OnLeader(RangeId(client::kMetaRangeId), StoreId(2));
  EXPECT_EQ(cluster.front(3).ListKeyspaces().at(0).leader_changes, before + 3);
}

}  // namespace
}  // namespace rasputin::server
