// Checks that front ends finish the work on client leases, whatever fails in between [T-25].

#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "api/route/full_key.h"
#include "kv/client_leases/lease_keys.h"
#include "kv/format/key.h"
#include "kv/range_state/range_scope.h"
#include "range/client_leases/client_lease_keeper.h"
#include "rasputin/lease/v1/lease.pb.h"
#include "rasputin/storage/v1/client_lease.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

using std::chrono::seconds;
using storage::v1::ClientLeaseRead;

constexpr uint64_t kKeys = api::kDefaultCollectionId;
constexpr uint64_t kLeases = kKeys + 1;

// Gives each range of a fake cluster a real keeper.
class Reaper : public testing::Test {
 protected:
  Reaper() {
    cluster_.intercept = [this](StoreId store, const range::Request& request) {
      return Serve(store, request);
    };
    first_ = Grant(3'600'000);
    Lead(1);
  }

  std::optional<range::Response> Serve(StoreId store, const range::Request& request) {
    const bool reads = request.operation == kv::Operation::kClientLeaseRead;
    if (!reads && request.operation != kv::Operation::kClientLeaseGrant &&
        request.operation != kv::Operation::kClientLeaseEnd)
      return std::nullopt;
    const range::RangeDescriptor& range = *cluster_.RangeOf(request.first_key);
    if (range.generation() != request.generation.value() ||
        cluster_.Leader(range.range_id()) != store.value())
      return std::nullopt;
    kv::RangeScope scope{range.range_id(), range.collection_id(),
                         api::UserKeyOf(range.start_key())};
    if (!range.end_key().empty()) scope.end = api::UserKeyOf(range.end_key());
    range::ClientLeaseKeeper& keeper = keepers_[range.range_id()];
    range::Response response;
    if (reads) {
      response.body = keeper
                          .Read({cluster_.now.boot, term_, request.generation, true}, scope,
                                request.body, *cluster_.engine())
                          .value()
                          .response;
      return response;
    }
    ++commands_;
    if (refuses_()) {
      response.outcome = range::Outcome::kOutcomeUnknown;
      return response;
    }
    const kv::Command command = {range.generation(), ++version_,  0, 0, {},
                                 request.operation,  request.body};
    kv::IndexedBatch batch(cluster_.engine());
    response.body = keeper.Apply(cluster_.now.boot, term_, scope, command, &batch).value().response;
    EXPECT_TRUE(batch.Commit().ok());
    return response;
  }

  void Pass(Duration time) {
    const Instant end = cluster_.now.boot + time;
    while (cluster_.now.boot < end) cluster_.Advance(std::chrono::milliseconds(5));
  }
  void Lead(uint64_t store) {
    const uint64_t range = cluster_.RangeOf(api::KeyPrefix(kLeases))->range_id();
    term_ = term_.Next();
    cluster_.SetLeader(range, store);
    cluster_.TellObservers(range);
    cluster_.Settle();
  }
  uint64_t Grant(uint64_t ttl_ms) {
    lease::v1::GrantRequest request;
    request.set_ttl_ms(ttl_ms);
    const FakeCall call = cluster_.Call(1, Rpc::kLeaseGrant, request);
    EXPECT_TRUE(call.ok()) << call.result->message;
    return call.Body<lease::v1::GrantResponse>().lease_id();
  }
  // Writes the rows that an attaching transaction leaves. A stale attachment has lost its key.
  void Attach(uint64_t lease_id, const std::string& key, bool stale = false) {
    kv::EngineBatch batch;
    const std::string row = kv::EncodeRowHeader({++version_, 0, lease_id}, 0);
    if (!stale) batch.Put(kv::DataKey(kKeys, key), row);
    batch.Put(kv::DataKey(kLeases, kv::AttachmentKey(lease_id, api::FullKey(kKeys, key))), row);
    EXPECT_TRUE(cluster_.engine()->Write(batch).ok());
  }
  // Leaves out the counter of ids and the row of the first lease.
  int CountRows(uint64_t collection) {
    const auto rows =
        cluster_.engine()->NewIterator(kv::DataKey(collection, ""), kv::DataEnd(collection));
    int count = collection == kLeases ? -2 : 0;
    for (rows->Seek(kv::DataKey(collection, "")); rows->Valid(); rows->Next()) ++count;
    return count;
  }

  FakeCluster cluster_;
  std::map<uint64_t, range::ClientLeaseKeeper> keepers_;
  consensus::Term term_{1};
  uint64_t version_ = 100;
  uint64_t first_ = 0;
  int commands_ = 0;
  std::function<bool()> refuses_ = [] { return false; };
};

TEST_F(Reaper, ThousandsOfLeasesEndWithFewCommandsUnderANewLeader) {
  for (int i = 0; i < 2048; ++i) Attach(Grant(5000), std::to_string(i));
  for (int i = 0; i < 1100; ++i) Attach(first_ + 9, "many" + std::to_string(i));
  cluster_.SplitSilently(api::FullKey(kKeys, "5"), 900);
  Lead(2);
  commands_ = 0;
  Pass(seconds(4));
  EXPECT_EQ(commands_, 0);
  EXPECT_EQ(cluster_.front(1).counters().client_leases_counted, 0u);
  EXPECT_EQ(cluster_.front(2).counters().client_leases_counted, 2049u);
  Pass(seconds(2));
  EXPECT_EQ(CountRows(kKeys), 0);
  EXPECT_EQ(CountRows(kLeases), 0);
  EXPECT_LT(commands_, 64);
  EXPECT_EQ(cluster_.front(2).counters().client_leases_expired, 2048u);
  EXPECT_EQ(cluster_.front(2).counters().client_lease_keys_deleted, 3148u);
}

TEST_F(Reaper, ALogThatCommitsNothingGetsOneEndAtATime) {
  for (int i = 0; i < 2048; ++i) Grant(1000);
  // The front end repeats a command with an unknown outcome, so this counts the different ones.
  std::set<std::string> ends;
  cluster_.intercept = [&](StoreId store, const range::Request& request) {
    if (request.operation == kv::Operation::kClientLeaseEnd) ends.emplace(request.body);
    return Serve(store, request);
  };
  refuses_ = [] { return true; };
  Pass(seconds(2));
  EXPECT_EQ(ends.size(), 1u);
  refuses_ = [] { return false; };
  Pass(seconds(8));
  EXPECT_EQ(CountRows(kLeases), 0);
}

TEST_F(Reaper, ASecondSweepBeginsOnlyIfTheEventLoopHasTime) {
  cluster_.SplitSilently(api::FullKey(kKeys, "m"), 900);
  cluster_.SetLeader(900, 0);  // So no sweep ends soon.
  for (int i = 0; i < 1024; ++i) Attach(Grant(1000), "z" + std::to_string(i));
  int sweeps = 0;
  cluster_.intercept = [&](StoreId store, const range::Request& request) {
    ClientLeaseRead read;
    sweeps += request.operation == kv::Operation::kClientLeaseRead &&
              read.ParseFromString(std::string(request.body)) &&
              read.kind() == ClientLeaseRead::KIND_LIST_ATTACHMENTS;
    return Serve(store, request);
  };
  for (int turn = 0; turn < 40; ++turn) cluster_.Advance(std::chrono::milliseconds(50));
  EXPECT_EQ(sweeps, 1);
  Pass(std::chrono::milliseconds(100));
  EXPECT_EQ(sweeps, 4);
}

TEST_F(Reaper, RenewalsPassAQueueThatRefusesOtherRequests) {
  lease::v1::KeepAliveRequest request;
  request.set_lease_id(first_);
  cluster_.stores_that_hold.insert(1);
  std::deque<FakeCall> crowd(FairOptions().range_requests_max);
  for (FakeCall& call : crowd)
    cluster_.Start(1, Rpc::kLeaseGet, request.SerializeAsString(), &call);
  cluster_.Settle();
  const auto refused = [&] {
    return cluster_.front(1).counters().refused[static_cast<size_t>(FairLimit::kRangeRequests)];
  };
  FakeCall renewal;
  cluster_.Start(1, Rpc::kLeaseKeepAlive, request.SerializeAsString(), &renewal);
  cluster_.Settle();
  EXPECT_EQ(refused(), 0u);
  cluster_.Start(1, Rpc::kLeaseGet, request.SerializeAsString(), &crowd.emplace_back());
  cluster_.Settle();
  EXPECT_EQ(refused(), 1u);
  cluster_.Release(1);
  cluster_.RunUntilDone(renewal);
  EXPECT_TRUE(renewal.ok());
}

TEST_F(Reaper, ARestartedNodeFinishesAfterEachStep) {
  for (int steps = 0; steps < 4; ++steps) {
    Attach(Grant(1000), "key");
    commands_ = 0;
    refuses_ = [this, steps] { return commands_ > steps; };
    Pass(seconds(2));
    EXPECT_GT(CountRows(kLeases), 0) << steps;
    refuses_ = [] { return false; };
    cluster_.RestartFront(1);
    Lead(1);
    Pass(seconds(2));
    EXPECT_EQ(CountRows(kKeys) + CountRows(kLeases), 0) << steps;
  }
}

TEST_F(Reaper, AnUnavailableRangeKeepsOnlyItsOwnLeaseAndRevokeSaysSo) {
  cluster_.SplitSilently(api::FullKey(kKeys, "m"), 900);
  cluster_.SetLeader(900, 0);
  lease::v1::RevokeRequest revoke;
  revoke.set_lease_id(Grant(1000));
  Attach(revoke.lease_id(), "z");
  Attach(Grant(1000), "a");
  Pass(seconds(6));
  EXPECT_EQ(cluster_.Call(2, Rpc::kLeaseRevoke, revoke).result->code, absl::StatusCode::kUnknown);
  EXPECT_EQ(CountRows(kKeys), 1);
  EXPECT_EQ(CountRows(kLeases), 2);
  cluster_.SetLeader(900, 3);
  Pass(seconds(8));
  EXPECT_EQ(CountRows(kKeys) + CountRows(kLeases), 0);
}

TEST_F(Reaper, KeepAliveLogsNothingAndWaitsForAnEndThatIsUnderWay) {
  lease::v1::KeepAliveRequest request;
  request.set_lease_id(Grant(1000));
  refuses_ = [] { return true; };
  EXPECT_TRUE(cluster_.Call(2, Rpc::kLeaseKeepAlive, request).ok());
  Pass(seconds(2));
  FakeCall call;
  cluster_.Start(2, Rpc::kLeaseKeepAlive, request.SerializeAsString(), &call);
  Pass(seconds(1));
  EXPECT_FALSE(call.result.has_value());
  refuses_ = [] { return false; };
  cluster_.RunUntilDone(call);
  EXPECT_EQ(call.result->code, absl::StatusCode::kNotFound);
}

TEST_F(Reaper, GrantsStopWhenAllRangesTogetherHoldTooManyLeases) {
  cluster_.SplitSilently(api::FullKey(kLeases, kv::ClientLeaseKey(first_ + 1)), 900);
  cluster_.intercept = [this](StoreId store, const range::Request& request) {
    std::optional<range::Response> response = Serve(store, request);
    storage::v1::ClientLeaseResult result;
    if (response.has_value() && result.ParseFromString(std::string(response->body))) {
      result.set_counted(result.counted() + 1'000'000);
      response->body = result.SerializeAsString();
    }
    return response;
  };
  lease::v1::GrantRequest request;
  request.set_ttl_ms(1000);
  const CallResult result = *cluster_.Call(2, Rpc::kLeaseGrant, request).result;
  EXPECT_EQ(result.code, absl::StatusCode::kResourceExhausted);
  EXPECT_NE(result.message.find("has 2000001 client leases"), std::string::npos) << result.message;
}

TEST_F(Reaper, PruningSparesKeysThatAreAttachedOrAreAttachedAgainMeanwhile) {
  for (int i = 0; i < 600; ++i) Attach(first_, std::to_string(i), /*stale=*/i != 599);
  ClientLeaseRead read;
  read.set_kind(ClientLeaseRead::KIND_DESCRIBE);
  read.add_lease_ids(first_);
  read.set_attaches(1);
  range::Request request;
  request.operation = kv::Operation::kClientLeaseRead;
  request.first_key = api::KeyPrefix(kLeases);
  request.generation = consensus::Generation(cluster_.RangeOf(request.first_key)->generation());
  request.body = read.SerializeAsString();
  ASSERT_TRUE(Serve(StoreId(1), request).has_value());
  commands_ = 0;
  refuses_ = [this] {
    if (commands_ == 1) Attach(first_, "0");
    return false;
  };
  Pass(seconds(2));
  EXPECT_EQ(CountRows(kKeys), 2);
  EXPECT_EQ(CountRows(kLeases), 2);
}

}  // namespace
}  // namespace rasputin::server
