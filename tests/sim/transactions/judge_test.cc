// Each test builds a correct journal, and then adds one anomaly that the judge must find.

#include "tests/sim/transactions/judge.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace rasputin::sim::transactions {

namespace {

constexpr uint64_t kMs = 1 << 16;

Fact Row(const std::string& key, const std::string& value, uint64_t version) {
  return {key, true, version, value};
}

class JudgeTest : public testing::Test {
 protected:
  // Each operation takes five units of time.
  Op& Add(RealTime start, Op::Reads reads, uint64_t version, std::vector<Fact> facts) {
    Op& op = journal_.ops.emplace_back();
    op.fate = Op::Fate::kDone;
    op.reads = reads;
    op.start = start;
    op.end = start + 5;
    op.version = version;
    op.facts = std::move(facts);
    return op;
  }
  Op& Commit(RealTime start, uint64_t version, std::vector<Write> writes) {
    Op& op = Add(start, Op::Reads::kBefore, version, {});
    op.writes = std::move(writes);
    return op;
  }
  Op& Get(RealTime start, const Fact& fact) { return Add(start, Op::Reads::kFrom, 0, {fact}); }
  std::string Broken() const {
    Journal copy = journal_;
    return Judge(&copy).guarantee;
  }

  Journal journal_;
};

TEST_F(JudgeTest, FindsWriteSkewEvenAtOneVersion) {
  Commit(0, 7, {{"x", "1"}}).facts = {{"y"}};
  Op& other = Commit(0, 7, {{"y", "2"}});
  EXPECT_EQ(Broken(), "");
  other.facts = {{"x"}};
  EXPECT_EQ(Broken(), "Strict Serializability");
}

TEST_F(JudgeTest, FindsHalfATransactionOfUnknownFate) {
  Op& commit = Commit(0, 0, {{"x", "1"}, {"y", "1"}});
  commit.fate = Op::Fate::kUnknown;
  commit.end = kNever;
  Get(20, {"y"});
  EXPECT_EQ(Broken(), "");
  Get(10, Row("x", "1", 7));
  EXPECT_EQ(Broken(), "Strict Serializability");
}

TEST_F(JudgeTest, FindsWritesThatWereDoneTwiceOrDespiteARefusal) {
  Op& commit = Commit(0, 7, {{"x", "1"}});
  Get(10, Row("x", "1", 7));
  EXPECT_EQ(Broken(), "");
  commit.version = 6;
  EXPECT_EQ(Broken(), "Exactly Once");
  commit.fate = Op::Fate::kRefused;
  EXPECT_EQ(Broken(), "Refused Means Not Done");
}

TEST_F(JudgeTest, FindsAComparisonThatFailedWithoutCause) {
  Commit(0, 7, {{"x", "1"}});
  Op& failed = Add(10, Op::Reads::kAt, 8, {});
  failed.refuted = {{"x"}, {"y"}};
  EXPECT_EQ(Broken(), "");
  failed.refuted[0] = Row("x", "1", 7);
  EXPECT_EQ(Broken(), "Strict Serializability");
}

TEST_F(JudgeTest, FindsAReadThatIsOlderThanPromised) {
  Commit(0, 7, {{"x", "1"}});
  Op& read = Add(10, Op::Reads::kAt, 6, {{"x"}});
  read.order = Op::Order::kNone;
  EXPECT_EQ(Broken(), "");
  read.oldest = 8;
  EXPECT_EQ(Broken(), "Snapshots");
  read.oldest = 0;
  read.order = Op::Order::kFresh;
  EXPECT_EQ(Broken(), "Snapshots");
}

TEST_F(JudgeTest, FindsAnExpiredValueThatReturns) {
  Commit(0, kMs, {{"x", "1", 2}});
  Get(10, Row("x", "1", kMs));
  Get(20, {"x"});
  EXPECT_EQ(Broken(), "");
  Get(30, Row("x", "1", kMs));
  EXPECT_EQ(Broken(), "Strict Serializability");
}

TEST_F(JudgeTest, FindsALateExpiryButAllowsAWriteThatOutlastsItsValue) {
  Commit(0, kMs, {{"x", "1", 2}}).end = 30;
  Add(10, Op::Reads::kAt, 1, {{"x"}}).oldest = 4 * kMs;
  EXPECT_EQ(Broken(), "");
  Get(40, Row("x", "1", kMs)).oldest = 4 * kMs;
  EXPECT_EQ(Broken(), "Strict Serializability");
}

TEST_F(JudgeTest, FindsLeasedKeysThatGoEarlyOrOutliveARevocation) {
  journal_.leases[9].promised_until = 30;
  Commit(0, 7, {{"x", "1", 0, 9}});
  Get(20, Row("x", "1", 7));
  Get(40, {"x"});
  EXPECT_EQ(Broken(), "");
  journal_.leases[9].promised_until = 50;
  EXPECT_EQ(Broken(), "Strict Serializability");
  journal_.leases[9].revoke_sent = 10;
  EXPECT_EQ(Broken(), "");
  journal_.leases[9].revoke_answered = 15;
  EXPECT_EQ(Broken(), "Strict Serializability");
}

TEST_F(JudgeTest, FindsMissingAndDoubledChanges) {
  Commit(0, 7, {{"x", "1"}});
  Commit(10, 9, {{"x"}});
  Feed& feed = journal_.feeds.emplace_back(Feed{"a stream", {}, 5, 8, 20, {{7, Row("x", "1", 7)}}});
  EXPECT_EQ(Broken(), "");
  feed.mark = 9;
  EXPECT_EQ(Broken(), "Changes");
  feed.changes.push_back({9, {"x"}});
  EXPECT_EQ(Broken(), "");
  feed.changes.push_back({9, {"x"}});
  EXPECT_EQ(Broken(), "Changes");
}

TEST_F(JudgeTest, HoldsUnrelatedVersionsToRealTimeOnlyWithThatOption) {
  Commit(0, 9, {{"x", "1"}});
  Commit(10, 7, {{"y", "2"}}).oldest = 1;
  EXPECT_EQ(Broken(), "");
  journal_.real_time_order = true;
  EXPECT_EQ(Broken(), "Real-Time Order");
}

}  // namespace

}  // namespace rasputin::sim::transactions
