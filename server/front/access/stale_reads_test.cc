// Tests which requests count as stale reads.

#include "server/front/access/stale_reads.h"

#include <cstdint>
#include <string>

#include "etcd/rpc.pb.h"
#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::server {
namespace {

constexpr int64_t kStaleNowSeconds = 1'800'000'000;

template <typename Request>
bool IsRefusedAsStale(Rpc rpc, const Request& message) {
  absl::Cord request(message.SerializeAsString());
  absl::Cord results;
  return absl::IsUnavailable(RefuseStaleReads(rpc, kStaleNowSeconds, &request, &results));
}

template <typename Request>
void ExpectOldVersionsRefused(Rpc rpc) {
  Request request;
  EXPECT_FALSE(IsRefusedAsStale(rpc, request)) << request.GetTypeName();
  for (const int64_t age : {-5, 60, 61, 86400}) {
    request.set_at(static_cast<uint64_t>(kStaleNowSeconds - age) * 1000 << 16);
    EXPECT_EQ(IsRefusedAsStale(rpc, request), age > 60) << request.GetTypeName() << " " << age;
  }
  if constexpr (requires { request.set_staleness_max_ms(1); }) {
    request.Clear();
    request.set_staleness_max_ms(1);
    EXPECT_TRUE(IsRefusedAsStale(rpc, request)) << request.GetTypeName();
  }
}

TEST(StaleReads, AllowStalenessOrNameAVersionOfMoreThanAMinuteAgo) {
  ExpectOldVersionsRefused<kv::v1::GetRequest>(Rpc::kKvGet);
  ExpectOldVersionsRefused<kv::v1::ScanRequest>(Rpc::kKvScan);
  ExpectOldVersionsRefused<log::v1::ReadRequest>(Rpc::kLogRead);
  ExpectOldVersionsRefused<log::v1::DescribeRequest>(Rpc::kLogDescribe);
  ExpectOldVersionsRefused<object::v1::GetRequest>(Rpc::kObjectGet);
  ExpectOldVersionsRefused<object::v1::StatRequest>(Rpc::kObjectStat);
  ExpectOldVersionsRefused<object::v1::ListRequest>(Rpc::kObjectList);
  ExpectOldVersionsRefused<timeseries::v1::QueryRequest>(Rpc::kTimeseriesQuery);
  ExpectOldVersionsRefused<timeseries::v1::ScanRequest>(Rpc::kTimeseriesScan);
}

TEST(StaleReads, OfAKeyspaceAreSerializableReadsHistoryAndWholeCopies) {
  etcdserverpb::TxnRequest txn;
  EXPECT_FALSE(IsRefusedAsStale(Rpc::kEtcdTxn, txn));
  etcdserverpb::RangeRequest& range = *txn.add_success()->mutable_request_range();
  etcdserverpb::WatchRequest watch;
  for (const bool is_stale : {false, true}) {
    range.set_serializable(is_stale);
    watch.mutable_create_request()->set_start_revision(is_stale ? 1 : 0);
    EXPECT_EQ(IsRefusedAsStale(Rpc::kEtcdRange, range), is_stale);
    EXPECT_EQ(IsRefusedAsStale(Rpc::kEtcdRangeStream, range), is_stale);
    EXPECT_EQ(IsRefusedAsStale(Rpc::kEtcdTxn, txn), is_stale);
    EXPECT_EQ(IsRefusedAsStale(Rpc::kEtcdWatch, watch), is_stale);
  }
  txn.add_failure()->mutable_request_put();
  EXPECT_FALSE(IsRefusedAsStale(Rpc::kEtcdTxn, txn));
  EXPECT_TRUE(IsRefusedAsStale(Rpc::kEtcdSnapshot, etcdserverpb::SnapshotRequest()));
  EXPECT_TRUE(IsRefusedAsStale(Rpc::kEtcdHashKV, etcdserverpb::HashKVRequest()));
}

TEST(StaleReads, OfAPipelineFailAlone) {
  kv::v1::PipelineRequest pipeline;
  for (uint64_t id = 0; id < 3; ++id) {
    auto* operation = pipeline.add_operations();
    operation->set_id(id);
    operation->mutable_get()->set_staleness_max_ms(id % 2);
  }
  absl::Cord request(pipeline.SerializeAsString());
  absl::Cord results;
  ASSERT_EQ(RefuseStaleReads(Rpc::kKvPipeline, kStaleNowSeconds, &request, &results),
            absl::OkStatus());
  ASSERT_TRUE(pipeline.ParseFromString(std::string(request)));
  EXPECT_EQ(pipeline.operations_size(), 2);
  kv::v1::PipelineResponse refused;
  ASSERT_TRUE(refused.ParseFromString(std::string(results)));
  ASSERT_EQ(refused.results_size(), 1);
  EXPECT_EQ(refused.results(0).id(), 1u);
}

}  // namespace
}  // namespace rasputin::server
