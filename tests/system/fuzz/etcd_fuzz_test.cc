// The calls of etcd's API with damaged requests, and the readers that see them before protobuf.

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "api/route/full_key.h"
#include "etcd/election.pb.h"
#include "etcd/lock.pb.h"
#include "etcd/rpc.pb.h"
#include "kv/etcd/keyspace_type.h"
#include "range/client_leases/client_lease_keeper.h"
#include "server/front/rpc_table.h"
#include "server/front/services/etcd/keys/key_checks.h"
#include "server/front/testing/fake_cluster.h"
#include "server/loop/direct/plain_range.h"
#include "tests/system/fuzz/inputs.h"
#include "tests/system/fuzz/trial.h"

namespace rasputin::fuzz {
namespace {

constexpr uint64_t kUsualEtcdCalls = 1'000;
constexpr uint64_t kKeyspaceCalls = 250;  // Keys and leases pile up, so a new keyspace follows.

// The fake stores count no time, so a real keeper answers the reads of leases.
void KeepLeases(server::FakeCluster* cluster, range::ClientLeaseKeeper* keeper) {
  cluster->intercept = [cluster, keeper](server::StoreId store, const range::Request& request) {
    std::optional<range::Response> response;
    if (request.operation != kv::Operation::kKeyspaceLeaseRead ||
        cluster->Leader(request.range.value()) != store.value()) {
      return response;
    }
    kv::RangeScope scope{request.range.value(), api::CollectionOf(request.first_key)};
    scope.item_type = &kv::KeyspaceType();
    const auto read =
        keeper->ReadKeyspace({cluster->now.boot, consensus::Term(1), request.generation, true},
                             scope, request.body, *cluster->engine());
    response.emplace().body = read.value().response;
    return response;
  };
}

// It has the small leases and the short keys that Fill likes.
std::unique_ptr<server::FakeCluster> NewKeyspace() {
  auto cluster = std::make_unique<server::FakeCluster>(3);
  cluster->CreateKeyspace("fuzzed");
  for (const int lease : {1, 2, 3}) {
    etcdserverpb::LeaseGrantRequest grant;
    grant.set_id(lease);
    grant.set_ttl(600);
    EXPECT_TRUE(cluster->Call(1, server::Rpc::kEtcdLeaseGrant, grant).ok());
    etcdserverpb::PutRequest put;
    put.set_key(std::string(1, static_cast<char>('a' + lease)));
    put.set_lease(lease);
    EXPECT_TRUE(cluster->Call(1, server::Rpc::kEtcdPut, put).ok());
  }
  return cluster;
}

// Only streams and contenders may wait. The keyspace must still take a write after each call.
template <typename Request, typename Response>
void FuzzEtcd(server::Rpc method, bool may_wait = false) {
  range::ClientLeaseKeeper keeper;
  std::unique_ptr<server::FakeCluster> cluster;
  Request scratch;
  // No election is held here, so nobody finds a leader.
  const bool fails = method == server::Rpc::kEtcdLeader;
  const TrialOptions options{std::string(scratch.GetTypeName()), static_cast<uint64_t>(method),
                             kUsualEtcdCalls, fails ? -1.0 : 0.0};
  TryInputs(options, [&](Random* random, uint64_t run, bool* accepted) {
    if (run % kKeyspaceCalls == 0) cluster = NewKeyspace();
    KeepLeases(cluster.get(), &keeper);
    const std::string bytes = AnyInput(random, &scratch);
    const uint64_t store = 1 + (*random)() % 3;
    server::FakeCall call;
    cluster->Start(store, method, bytes, &call);
    if (may_wait) {
      cluster->Advance(std::chrono::milliseconds(10));
    } else {
      cluster->RunUntilDone(call);
    }
    Response response;
    for (const std::string& page : call.encoded_pages) EXPECT_TRUE(response.ParseFromString(page));
    *accepted = !call.result.has_value() || call.ok();
    EXPECT_TRUE(!*accepted || scratch.ParseFromString(bytes));
    if (!call.result.has_value()) {
      cluster->front(store).Cancel(call.id);
    } else if (call.ok()) {
      ASSERT_TRUE(response.ParseFromString(std::string(call.result->body)));
    } else {
      // etcd gives these two codes to failures of locks and to lists that it cannot stream.
      const server::CallResult& result = *call.result;
      const bool is_etcds = (result.code == absl::StatusCode::kUnknown &&
                             !absl::StartsWith(server::PathOf(method), "/etcdserverpb.")) ||
                            result.code == absl::StatusCode::kUnimplemented;
      ASSERT_TRUE(is_etcds || !IsFault(result.code, result.message, result.details))
          << result.message;
      ASSERT_NE(result.code, absl::StatusCode::kUnavailable) << result.message;
    }
    etcdserverpb::PutRequest put;
    put.set_key("a");
    ASSERT_TRUE(cluster->Call(store, server::Rpc::kEtcdPut, put).ok());
  });
}

#define RASPUTIN_ETCD_CALL(package, name, may_wait)                                                \
  TEST(FuzzEtcdCalls, name) {                                                                      \
    FuzzEtcd<package::name##Request, package::name##Response>(server::Rpc::kEtcd##name, may_wait); \
  }
RASPUTIN_ETCD_CALL(etcdserverpb, Range, false)
RASPUTIN_ETCD_CALL(etcdserverpb, Put, false)
RASPUTIN_ETCD_CALL(etcdserverpb, DeleteRange, false)
RASPUTIN_ETCD_CALL(etcdserverpb, Txn, false)
RASPUTIN_ETCD_CALL(etcdserverpb, Watch, true)
RASPUTIN_ETCD_CALL(etcdserverpb, LeaseGrant, false)
RASPUTIN_ETCD_CALL(etcdserverpb, LeaseRevoke, false)
RASPUTIN_ETCD_CALL(etcdserverpb, LeaseKeepAlive, true)
RASPUTIN_ETCD_CALL(etcdserverpb, LeaseTimeToLive, false)
RASPUTIN_ETCD_CALL(etcdserverpb, LeaseLeases, false)
RASPUTIN_ETCD_CALL(etcdserverpb, MemberList, false)
RASPUTIN_ETCD_CALL(etcdserverpb, Status, false)
RASPUTIN_ETCD_CALL(etcdserverpb, Alarm, false)
RASPUTIN_ETCD_CALL(v3lockpb, Lock, true)
RASPUTIN_ETCD_CALL(v3lockpb, Unlock, false)
RASPUTIN_ETCD_CALL(v3electionpb, Campaign, true)
RASPUTIN_ETCD_CALL(v3electionpb, Proclaim, false)
RASPUTIN_ETCD_CALL(v3electionpb, Leader, false)
RASPUTIN_ETCD_CALL(v3electionpb, Resign, false)
#undef RASPUTIN_ETCD_CALL

TEST(FuzzEtcdCalls, RangeStream) {
  FuzzEtcd<etcdserverpb::RangeRequest, etcdserverpb::RangeStreamResponse>(
      server::Rpc::kEtcdRangeStream);
}
TEST(FuzzEtcdCalls, Compact) {
  FuzzEtcd<etcdserverpb::CompactionRequest, etcdserverpb::CompactionResponse>(
      server::Rpc::kEtcdCompact);
}
TEST(FuzzEtcdCalls, Observe) {
  FuzzEtcd<v3electionpb::LeaderRequest, v3electionpb::LeaderResponse>(server::Rpc::kEtcdObserve,
                                                                      true);
}

TEST(FuzzEtcdReaders, APlainRangeIsOneToProtobufToo) {
  TryInputs({"plain ranges"}, [](Random* random, uint64_t, bool* accepted) {
    etcdserverpb::RangeRequest any, plain;
    Fill(random, &any);
    plain.set_key(any.key());
    plain.set_limit(any.limit());
    plain.set_serializable(any.serializable());
    const std::string bytes =
        Mutated(random, ((*random)() % 4 == 0 ? any : plain).SerializeAsString());
    const absl::string_view key = server::ParsePlainRange(bytes);
    *accepted = !key.empty();
    if (key.empty()) return;
    ASSERT_TRUE(any.ParseFromString(bytes));
    ASSERT_EQ(any.key(), key);
    any.clear_key();
    any.clear_limit();
    any.clear_serializable();
    ASSERT_EQ(any.ByteSizeLong(), 0u);
  });
}

TEST(FuzzEtcdReaders, TheBoundsOfATransactionRefuseOnlyWhatTheChecksRefuse) {
  TryInputs({"bounds of transactions", 1, 10'000}, [](Random* random, uint64_t, bool* accepted) {
    etcdserverpb::TxnRequest txn;
    etcdserverpb::TxnRequest* inner = &txn;
    for (uint64_t levels = (*random)() % 45; levels > 0; --levels) {
      inner = inner->add_success()->mutable_request_txn();
    }
    Fill(random, inner->add_compare());
    const std::string bytes = txn.SerializeAsString();
    server::CountEtcdTxnElements(Mutated(random, bytes), 128);  // It must survive any bytes.
    *accepted = server::CountEtcdTxnElements(bytes, 128).has_value();
    server::EtcdTxnTraits traits;
    ASSERT_EQ(*accepted,
              server::CheckEtcdTxn(txn, 128, &traits) != server::EtcdError::kTooManyOperations);
  });
}

}  // namespace
}  // namespace rasputin::fuzz
