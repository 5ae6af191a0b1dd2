// Drives the alarm of a keyspace through a real front end.

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "client/route/full_key.h"
#include "etcd/rpc.pb.h"
#include "range/types/formats.h"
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

}  // namespace
}  // namespace rasputin::server
