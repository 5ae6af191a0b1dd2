// Tests what requests count for.

#include "server/net/rpc/request_weight.h"

#include "etcd/rpc.pb.h"
#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::server {
namespace {

TEST(RequestWeight, BatchesAndTransactionsCountByTheirOperations) {
  kv::v1::BatchRequest batch;
  batch.set_collection("orders");
  txn::v1::CommitRequest commit;
  commit.add_comparisons()->set_key("a");
  commit.add_otherwise()->mutable_get()->set_key("a");
  commit.add_appends()->set_stream("s");
  etcdserverpb::TxnRequest etcd;
  etcd.add_failure()->mutable_request_range()->set_key("a");
  for (int i = 0; i < 3; ++i) {
    batch.add_operations()->mutable_get()->set_key("a");
    commit.add_operations()->mutable_set()->set_key("a");
    etcd.add_success()->mutable_request_put()->set_key("a");
  }
  EXPECT_EQ(CountOperations(Rpc::kKvBatch, absl::Cord(batch.SerializeAsString())), 3u);
  EXPECT_EQ(CountOperations(Rpc::kTxnCommit, absl::Cord(commit.SerializeAsString())), 4u);
  EXPECT_EQ(CountOperations(Rpc::kEtcdTxn, absl::Cord(etcd.SerializeAsString())), 3u);
  EXPECT_EQ(CountOperations(Rpc::kKvBatch, absl::Cord("\xff")), 1u);
  EXPECT_FALSE(CarriesTurn(Rpc::kTxnCommit, absl::Cord(commit.SerializeAsString())));
  commit.set_turn("t");
  EXPECT_TRUE(CarriesTurn(Rpc::kTxnCommit, absl::Cord(commit.SerializeAsString())));
}

TEST(RequestWeight, ADeletedIntervalCountsByItsKeys) {
  kv::v1::DeleteIntervalResponse own;
  own.set_version(9);
  EXPECT_EQ(CountLateOperations(Rpc::kKvDeleteInterval, absl::Cord(own.SerializeAsString())), 0u);
  own.set_deleted(5);
  EXPECT_EQ(CountLateOperations(Rpc::kKvDeleteInterval, absl::Cord(own.SerializeAsString())), 4u);
  EXPECT_EQ(CountLateOperations(Rpc::kKvSet, absl::Cord(own.SerializeAsString())), 0u);
  etcdserverpb::DeleteRangeResponse etcd;
  etcd.mutable_header()->set_revision(9);
  etcd.set_deleted(3);
  EXPECT_EQ(CountLateOperations(Rpc::kEtcdDeleteRange, absl::Cord(etcd.SerializeAsString())), 2u);
}

TEST(RequestWeight, ALimitCostsNoLeaseAndNoRouteAndCanAlwaysBeLifted) {
  for (const Rpc rpc : {Rpc::kLeaseKeepAlive, Rpc::kEtcdLeaseKeepAlive, Rpc::kLockRelease,
                        Rpc::kHealthCheck, Rpc::kDirectoryLookupRange, Rpc::kAuthPutUser,
                        Rpc::kAuthListUsers, Rpc::kClusterGetOverview})
    EXPECT_FALSE(IsLimited(rpc)) << kRpcPaths[static_cast<int>(rpc)];
  for (const Rpc rpc : {Rpc::kKvGet, Rpc::kKvScan, Rpc::kKvPipeline, Rpc::kTxnCommit,
                        Rpc::kLogProduce, Rpc::kObjectGet, Rpc::kEtcdPut, Rpc::kMetricsExport})
    EXPECT_TRUE(IsLimited(rpc)) << kRpcPaths[static_cast<int>(rpc)];
}

}  // namespace
}  // namespace rasputin::server
