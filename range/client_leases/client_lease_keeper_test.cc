// Checks [T-25] at one replica, in virtual time.

#include "range/client_leases/client_lease_keeper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <vector>

#include "kv/client_leases/lease_keys.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/history/row_writer.h"
#include "kv/locks/lock_table.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/storage/v1/client_lease.pb.h"

namespace rasputin::range {
namespace {

using End = storage::v1::ClientLeaseEnd;
using Read = storage::v1::ClientLeaseRead;
using Result = storage::v1::ClientLeaseResult;
using testing::ElementsAre;
using testing::IsEmpty;

class Keeper : public testing::Test {
 protected:
  Keeper() { scope_.locks = &locks_; }

  Result Take(const absl::StatusOr<kv::Outcome>& outcome) {
    code_ = outcome.value().code;
    Result result;
    EXPECT_TRUE(result.ParseFromString(std::string(outcome->response)));
    return result;
  }
  Result Apply(kv::Operation operation, const std::string& body) {
    kv::Command command;
    command.generation = moment_.generation.value();
    command.version = ++scope_.floor;
    command.operation = operation;
    command.body = body;
    kv::IndexedBatch batch(&engine_);
    Result result = Take(keeper_.Apply(moment_.now, moment_.term, scope_, command, &batch));
    EXPECT_TRUE(batch.Commit().ok());
    return result;
  }
  Result Grant(uint64_t id) {
    storage::v1::ClientLeaseGrant grant;
    grant.set_lease_id(id);
    grant.mutable_lease()->set_ttl_ms(1000);
    return Apply(kv::Operation::kClientLeaseGrant, grant.SerializeAsString());
  }
  // Takes a step for rows of lease 7.
  Result Step(End::Step step, const std::vector<std::string>& keys, const Result& due = {}) {
    End end;
    end.set_step(step);
    *end.mutable_leadership() = due.leadership();
    for (const std::string& key : keys) {
      end.add_rows()->set_key(key);
      end.mutable_rows()->rbegin()->set_lease_id(7);
    }
    return Apply(kv::Operation::kClientLeaseEnd, end.SerializeAsString());
  }
  Result Ask(Read::Kind kind, Read read = {}) {
    read.set_kind(kind);
    read.add_lease_ids(7);
    read.set_period_ms(1000);
    return Take(keeper_.Read(moment_, scope_, absl::Cord(read.SerializeAsString()), engine_));
  }
  Result DueAfter(int ms) {
    moment_.now += std::chrono::milliseconds(ms);
    return Ask(Read::KIND_LIST_DUE);
  }
  void Put(const std::string& key, uint64_t lease_id = 0) {
    kv::IndexedBatch batch(&engine_);
    ++scope_.floor;
    EXPECT_TRUE(
        kv::RowWriter(scope_, scope_.floor, &batch).Put(key, {scope_.floor, 0, lease_id}, "").ok());
    EXPECT_TRUE(batch.Commit().ok());
  }
  void Lock(const std::string& key, kv::LockKind kind) {
    kv::Lock lock;
    lock.kind = kind;
    lock.attempt = {1, 1};
    lock.key = lock.row_key = key;
    locks_.Add(lock);
  }
  void SetUp() override {
    DueAfter(0);
    Grant(7);
  }

  const std::string lease_key_ = kv::ClientLeaseKey(7);
  kv::MemoryEngine engine_;
  kv::LockTable locks_;
  kv::RangeScope scope_{5, 3, "", "", uint64_t{1'700'000'000'000} << 16};
  ClientLeaseKeeper::Moment moment_{{}, consensus::Term(2), consensus::Generation(4), true, 0.01};
  ClientLeaseKeeper keeper_;
  kv::OutcomeCode code_ = kv::OutcomeCode::kOk;
};

TEST_F(Keeper, CountsFromTheLastKeepAliveAndAllowsForClockRates) {
  EXPECT_THAT(DueAfter(900).run_out(), IsEmpty());
  EXPECT_EQ(Ask(Read::KIND_KEEP_ALIVE).state(), Result::STATE_ALIVE);
  EXPECT_THAT(DueAfter(120).run_out(), IsEmpty());
  EXPECT_THAT(DueAfter(900).run_out(), IsEmpty());
  EXPECT_EQ(Ask(Read::KIND_DESCRIBE).remaining_ms(), 0u);
  EXPECT_THAT(DueAfter(1).run_out(), ElementsAre(7));
  EXPECT_EQ(Ask(Read::KIND_KEEP_ALIVE).state(), Result::STATE_RUN_OUT);
}

// etcd forgot a lease whose revocation had failed (its issues 9935 and 10686).
TEST_F(Keeper, ListsALeaseUntilItsRowIsGone) {
  EXPECT_THAT(DueAfter(1100).run_out(), ElementsAre(7));
  const Result due = DueAfter(1000);
  EXPECT_THAT(due.run_out(), ElementsAre(7));
  EXPECT_THAT(Step(End::STEP_END_LEASES, {lease_key_}, due).matched(), ElementsAre(0));
  EXPECT_EQ(Ask(Read::KIND_KEEP_ALIVE).state(), Result::STATE_ENDED);
  EXPECT_THAT(DueAfter(1000).ended(), ElementsAre(7));
  moment_.term = consensus::Term(3);
  EXPECT_THAT(DueAfter(0).ended(), ElementsAre(7));
  Step(End::STEP_REMOVE_ROWS, {lease_key_});
  EXPECT_EQ(DueAfter(0).counted(), 0u);
}

// In etcd, the new leader carried out the revocations of a stuck one (its issues 12528 and 15247).
TEST_F(Keeper, EndsALeaseOnlyUnderTheLeadershipThatSawItRunOut) {
  Result due = DueAfter(1100);
  moment_.generation = consensus::Generation(5);
  EXPECT_THAT(Step(End::STEP_END_LEASES, {lease_key_}, due).matched(), IsEmpty());
  due = DueAfter(1000);
  scope_.range_id = 6;
  EXPECT_THAT(Step(End::STEP_END_LEASES, {lease_key_}, due).matched(), IsEmpty());
  due = DueAfter(1000);
  moment_.term = consensus::Term(3);
  EXPECT_THAT(DueAfter(1000).run_out(), IsEmpty());
  EXPECT_THAT(Step(End::STEP_END_LEASES, {lease_key_}, due).matched(), IsEmpty());
  EXPECT_THAT(DueAfter(1000).run_out(), IsEmpty());
  EXPECT_THAT(DueAfter(100).run_out(), ElementsAre(7));
}

TEST_F(Keeper, KeepsNothingAliveWhileAnOlderEndMayFollow) {
  moment_.settled = false;
  Ask(Read::KIND_KEEP_ALIVE);
  EXPECT_EQ(code_, kv::OutcomeCode::kResourceExhausted);
}

TEST_F(Keeper, CountsAnewOnlyWhatWasAwayInAnotherRange) {
  Grant(6);
  scope_.end = lease_key_;
  keeper_.OnBoundsChanged(scope_);
  Ask(Read::KIND_KEEP_ALIVE);
  scope_.end = "";
  keeper_.OnBoundsChanged(scope_);
  EXPECT_THAT(DueAfter(1100).run_out(), ElementsAre(6));
  EXPECT_THAT(DueAfter(1100).run_out(), ElementsAre(6, 7));
}

TEST_F(Keeper, WaitsTwiceAsLongAsAListingWasLate) {
  const Result late = DueAfter(1300);
  EXPECT_THAT(late.run_out(), IsEmpty());
  EXPECT_EQ(late.remaining_ms(), 600u);
  EXPECT_THAT(DueAfter(599).run_out(), IsEmpty());
  EXPECT_THAT(DueAfter(1).run_out(), ElementsAre(7));
}

TEST_F(Keeper, WaitsThreePeriodsAfterALongStall) {
  for (const int ms : {3'600'000, 1000, 1000}) EXPECT_THAT(DueAfter(ms).run_out(), IsEmpty());
  EXPECT_THAT(DueAfter(1000).run_out(), ElementsAre(7));
}

// [T-61] Each listing is late, and the renewals of lease 7 take three times its time to live.
TEST_F(Keeper, ABusyLeaderEndsOnlyWhatHasBeenDueForThirtyPeriods) {
  Grant(6);
  for (int ms = 1500; ms <= 30'000; ms += 1500) {
    ASSERT_THAT(DueAfter(1500).run_out(), IsEmpty()) << ms;
    if (ms % 3000 != 0) continue;
    ASSERT_EQ(Ask(Read::KIND_KEEP_ALIVE).state(), Result::STATE_ALIVE) << ms;
  }
  EXPECT_THAT(DueAfter(1500).run_out(), ElementsAre(6));
}

TEST_F(Keeper, LetsNoOtherUserProlongOrRevoke) {
  Read other;
  other.set_user("other");
  EXPECT_EQ(Ask(Read::KIND_REVOKE, other).state(), Result::STATE_FOREIGN);
  EXPECT_THAT(DueAfter(1010).run_out(), IsEmpty());
  EXPECT_EQ(Ask(Read::KIND_KEEP_ALIVE, other).state(), Result::STATE_FOREIGN);
  EXPECT_THAT(DueAfter(20).run_out(), ElementsAre(7));
}

TEST_F(Keeper, ReservesNewIdsThatJsonCanHoldWhateverTheClockSays) {
  const uint64_t first = Grant(0).first_id();
  EXPECT_EQ(first, 1'700'000'000'000 * kv::kClientLeaseIdBlock);
  EXPECT_EQ(Grant(0).first_id(), first + kv::kClientLeaseIdBlock);
  scope_.floor = uint64_t{1} << 63;
  EXPECT_LT(Grant(0).first_id(), uint64_t{1} << 53);
}

TEST_F(Keeper, DeletesOnlyUnlockedKeysThatStillNameTheLease) {
  Put("a", 7);
  Put("b", 8);
  Put("c");
  Put("d", 7);
  Lock("d", kv::LockKind::kRead);
  Lock("e", kv::LockKind::kWrite);
  const Result result = Step(End::STEP_DELETE_KEYS, {"a", "b", "c", "d", "e"});
  EXPECT_THAT(result.matched(), ElementsAre(0));
  EXPECT_THAT(result.locked(), ElementsAre(3, 4));
  Step(End::STEP_DELETE_KEYS, {"d"});
  EXPECT_EQ(code_, kv::OutcomeCode::kLocked);
  Read check;
  for (const char* key : {"a", "d", "e"}) check.add_rows()->set_key(key);
  for (auto& row : *check.mutable_rows()) row.set_lease_id(7);
  EXPECT_THAT(Ask(Read::KIND_CHECK_KEYS, check).matched(), ElementsAre(1));
  EXPECT_THAT(Ask(Read::KIND_CHECK_KEYS, check).locked(), ElementsAre(2));
}

TEST_F(Keeper, ListsUnresolvedAttachmentsAndStopsAtTheEndOfTheRange) {
  for (const char* key : {"b", "x"}) Put(lease_key_ + key);
  for (const char* key : {"a", "b", "c"}) Lock(lease_key_ + key, kv::LockKind::kWrite);
  const std::string end = lease_key_ + "m";
  scope_.end = end;
  const Result page = Ask(Read::KIND_LIST_ATTACHMENTS);
  std::string keys;
  for (const auto& row : page.attachments()) keys += std::string(kv::AttachedKeyOf(row.key()));
  EXPECT_EQ(keys, "abc");
  EXPECT_EQ(page.resume_key(), end);
}

TEST_F(Keeper, PrunesAfterAsManyAttachesAsItKept) {
  Read read;
  read.set_attachments_kept(100);
  Ask(Read::KIND_DESCRIBE, read);
  read.Clear();
  read.set_attaches(60);
  Ask(Read::KIND_DESCRIBE, read);
  EXPECT_THAT(DueAfter(0).to_prune(), IsEmpty());
  Ask(Read::KIND_DESCRIBE, read);
  EXPECT_THAT(DueAfter(0).to_prune(), ElementsAre(7));
}

}  // namespace
}  // namespace rasputin::range
