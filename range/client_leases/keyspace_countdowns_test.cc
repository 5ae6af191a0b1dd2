// Checks [E-13] and [E-14] at one replica, in virtual time.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "etcd/rpc.pb.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/etcd/keyspace_type.h"
#include "range/client_leases/client_lease_keeper.h"

namespace rasputin::range {
namespace {

using kv::Operation;
using Read = storage::v1::KeyspaceLeaseRead;
using testing::ElementsAre;
using testing::IsEmpty;

struct OnceFailingEngine : kv::MemoryEngine {
  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const override {
    if (gets_before_failure-- == 0) return absl::DataLossError("damaged");
    return MemoryEngine::Get(key);
  }

  mutable int64_t gets_before_failure = -1;
};

class KeyspaceLeases : public testing::Test {
 protected:
  KeyspaceLeases() {
    scope_.item_type = &kv::KeyspaceType();
    EXPECT_THAT(DueAfter(0), IsEmpty());
  }

  void Apply(Operation operation, const google::protobuf::MessageLite& body) {
    kv::Command command;
    command.version = ++scope_.floor;
    command.operation = operation;
    command.body = body.SerializeAsString();
    keeper_.OnKeyspaceCommand(moment_.now, moment_.term, command);
    kv::IndexedBatch batch(&engine_);
    EXPECT_EQ(kv::KeyspaceType().Apply(scope_, command, &batch).value().code, kv::OutcomeCode::kOk);
    EXPECT_TRUE(batch.Commit().ok());
  }
  void Change(Operation operation, int64_t id, uint64_t ttl_ms = 2000) {
    storage::v1::KeyspaceLeaseChange change;
    change.set_id(id);
    change.set_ttl_ms(ttl_ms);
    Apply(operation, change);
  }
  kv::Outcome Send(Read::Kind kind, int64_t id, const std::string& user = "") {
    Read read;
    read.set_kind(kind);
    read.add_ids(id);
    read.set_period_ms(10'000);
    read.mutable_caller()->set_user(user);
    return keeper_.ReadKeyspace(moment_, scope_, absl::Cord(read.SerializeAsString()), engine_)
        .value();
  }
  storage::v1::KeyspaceLeaseAnswer Ask(Read::Kind kind, int64_t id, const std::string& user = "") {
    storage::v1::KeyspaceLeaseAnswer answer;
    EXPECT_TRUE(answer.ParseFromString(std::string(Send(kind, id, user).response)));
    return answer;
  }
  void Pass(int ms) { moment_.now += std::chrono::milliseconds(ms); }
  std::vector<int64_t> DueAfter(int ms) {
    Pass(ms);
    const auto answer = Ask(Read::KIND_LIST_DUE, 0);
    std::vector<int64_t> ids;
    for (const auto& due : answer.leases()) ids.push_back(due.lease().id());
    return ids;
  }

  OnceFailingEngine engine_;
  kv::RangeScope scope_{5, 3};
  ClientLeaseKeeper keeper_;
  ClientLeaseKeeper::Moment moment_{{}, consensus::Term(2), consensus::Generation(1), true, 0};
};

TEST_F(KeyspaceLeases, RunOutOneTimeToLiveAfterTheLastRenewalOfTheirUser) {
  Change(Operation::kKeyspaceGrant, -7);
  Pass(1500);
  EXPECT_EQ(Ask(Read::KIND_DESCRIBE, -7).leases(0).remaining_ms(), 500u);
  EXPECT_EQ(Ask(Read::KIND_KEEP_ALIVE, -7).leases(0).remaining_ms(), 2000u);
  EXPECT_THAT(DueAfter(1999), IsEmpty());
  EXPECT_EQ(Ask(Read::KIND_KEEP_ALIVE, -7, "eve").leases(0).refusal(),
            storage::v1::KEYSPACE_REFUSAL_FOREIGN_LEASE);
  Change(Operation::kKeyspaceGrant, -7);  // This is refused, and renews nothing.
  EXPECT_THAT(DueAfter(1), ElementsAre(-7));
  EXPECT_TRUE(Ask(Read::KIND_KEEP_ALIVE, -7).leases(0).run_out());
  EXPECT_THAT(DueAfter(10'000), ElementsAre(-7));
}

TEST_F(KeyspaceLeases, RunOutAlthoughTheFirstReadOfTheirRowHasFailed) {
  Change(Operation::kKeyspaceGrant, 7);
  Read read;
  read.set_kind(Read::KIND_LIST_DUE);
  read.set_period_ms(10'000);
  engine_.gets_before_failure = 1;  // The first one reads the state of the keyspace.
  EXPECT_FALSE(
      keeper_.ReadKeyspace(moment_, scope_, absl::Cord(read.SerializeAsString()), engine_).ok());
  EXPECT_THAT(DueAfter(2000), ElementsAre(7));
}

TEST_F(KeyspaceLeases, BeginAnewWhenTheirIdIsGrantedAgain) {
  Change(Operation::kKeyspaceGrant, 7);
  EXPECT_THAT(DueAfter(2000), ElementsAre(7));
  Change(Operation::kKeyspaceRevoke, 7);
  Change(Operation::kKeyspaceGrant, 7, 15'000);
  EXPECT_FALSE(Ask(Read::KIND_DESCRIBE, 7).leases(0).run_out());
  EXPECT_THAT(DueAfter(10'000), IsEmpty());
  EXPECT_THAT(DueAfter(4999), IsEmpty());
  EXPECT_THAT(DueAfter(1), ElementsAre(7));
}

// [T-61] Each listing is half a period late.
TEST_F(KeyspaceLeases, DoNotRunOutWhileTheirLeaderIsBusy) {
  Change(Operation::kKeyspaceGrant, 6);
  Change(Operation::kKeyspaceGrant, 7);
  for (int i = 0; i < 20; ++i) {
    ASSERT_THAT(DueAfter(15'000), IsEmpty()) << i;
    ASSERT_FALSE(Ask(Read::KIND_KEEP_ALIVE, 7).leases(0).run_out()) << i;
  }
  EXPECT_THAT(DueAfter(15'000), ElementsAre(6));
}

TEST_F(KeyspaceLeases, GetTheirFullTimeFromANewLeaderOnceItHasSettled) {
  Change(Operation::kKeyspaceGrant, 7);
  EXPECT_THAT(DueAfter(2000), ElementsAre(7));
  moment_.term = consensus::Term(4);
  moment_.settled = false;
  EXPECT_EQ(Send(Read::KIND_KEEP_ALIVE, 7).code, kv::OutcomeCode::kResourceExhausted);
  moment_.settled = true;
  EXPECT_EQ(Ask(Read::KIND_LIST_DUE, 0).state().term(), 4u);
  EXPECT_THAT(DueAfter(1999), IsEmpty());
  EXPECT_THAT(DueAfter(1), ElementsAre(7));
}

TEST_F(KeyspaceLeases, AreAllFoundByANewLeaderAndListedInBoundedSteps) {
  for (int64_t id = 1; id <= 1100; ++id) Change(Operation::kKeyspaceGrant, -id);
  moment_.term = consensus::Term(4);
  EXPECT_EQ(Ask(Read::KIND_LIST_DUE, 0).again_ms(), 1u);
  EXPECT_EQ(Ask(Read::KIND_LIST_DUE, 0).again_ms(), 2000u);
  EXPECT_EQ(DueAfter(2000).size(), 512u);
  EXPECT_EQ(DueAfter(1).size(), 512u);
  EXPECT_EQ(DueAfter(1).size(), 76u);
}

TEST_F(KeyspaceLeases, HaveRunOutForEveryLeaderOnceTheirEndHasBegun) {
  Change(Operation::kKeyspaceGrant, 7);
  etcdserverpb::TxnRequest puts;
  for (int i = 0; i <= 50'000; ++i) {
    etcdserverpb::PutRequest* const put = puts.add_success()->mutable_request_put();
    put->set_key(std::to_string(i));
    put->set_lease(7);
    if (i % 10'000 != 0) continue;
    storage::v1::KeyspaceWrite write;
    write.add_transactions()->set_request(puts.SerializeAsString());
    Apply(Operation::kKeyspaceWrite, write);
    puts.Clear();
  }
  EXPECT_FALSE(Ask(Read::KIND_KEEP_ALIVE, 7).leases(0).run_out());
  Change(Operation::kKeyspaceRevoke, 7);
  EXPECT_TRUE(Ask(Read::KIND_KEEP_ALIVE, 7).leases(0).run_out());
  EXPECT_THAT(DueAfter(1), ElementsAre(7));
  moment_.term = consensus::Term(4);
  EXPECT_TRUE(Ask(Read::KIND_KEEP_ALIVE, 7).leases(0).run_out());
}

TEST_F(KeyspaceLeases, MayLiveForCenturies) {
  moment_.now += std::chrono::hours(24 * 365 * 10);
  EXPECT_THAT(DueAfter(0), IsEmpty());
  Change(Operation::kKeyspaceGrant, 7, 9'000'000'000'000);
  EXPECT_THAT(DueAfter(1000), IsEmpty());
  EXPECT_EQ(Ask(Read::KIND_DESCRIBE, 7).leases(0).remaining_ms(), 8'999'999'999'000u);
}

}  // namespace
}  // namespace rasputin::range
