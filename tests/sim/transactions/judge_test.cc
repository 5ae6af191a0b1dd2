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

TEST_F(JudgeTest, FindsExpiriesThatAreEarlyDoubledMissingOrOfALiveKey) {
  Commit(0, kMs, {{"x", "1", 2}});
  Commit(10, 6 * kMs, {{"x", "2"}});
  const Feed whole{"a stream", {}, kMs, 5 * kMs, 20, {{4 * kMs, {"x"}, 20, true}}, kMs};
  Feed& feed = journal_.feeds.emplace_back(whole);
  EXPECT_EQ(Broken(), "");
  for (const uint64_t version : {3 * kMs - 1, 6 * kMs, 7 * kMs}) {
    feed.changes[0].version = version;
    EXPECT_EQ(Broken(), "Changes");
  }
  feed = whole;
  feed.changes[0].expired = false;
  EXPECT_EQ(Broken(), "Changes");
  feed = whole;
  feed.changes.push_back({5 * kMs, {"x"}, 20, true});
  EXPECT_EQ(Broken(), "Changes");
  feed.changes.clear();
  EXPECT_EQ(Broken(), "");
  journal_.feeds.push_back(whole);
  EXPECT_EQ(Broken(), "Changes");
  feed.origin = feed.after = 3 * kMs;
  EXPECT_EQ(Broken(), "");
}

TEST_F(JudgeTest, FindsAPreviousValueThatTheSubscriberDidNotHave) {
  Commit(0, kMs, {{"x", "1", 2}});
  Commit(10, 6 * kMs, {{"x", "2"}});
  const Change write{6 * kMs, Row("x", "2", 6 * kMs), 20, false, {}, Row("x", "1", kMs)};
  Feed& feed = journal_.feeds.emplace_back(Feed{"a stream", {}, kMs, 6 * kMs, 20, {write}, kMs});
  EXPECT_EQ(Broken(), "");
  feed.origin = feed.after = 3 * kMs;
  EXPECT_EQ(Broken(), "Changes");
  feed.changes[0].previous = Fact{"x"};
  EXPECT_EQ(Broken(), "");
  feed.origin = kMs;
  EXPECT_EQ(Broken(), "Changes");
  feed.changes.push_back({4 * kMs, {"x"}, 20, true, {}, write.previous});
  EXPECT_EQ(Broken(), "");
  feed.changes[0] = write;
  EXPECT_EQ(Broken(), "Changes");
}

TEST_F(JudgeTest, FindsTransactionsThatAreDividedJoinedOrUnnamed) {
  Commit(0, 7, {{"x", "1"}, {"y", "1"}}).is_transaction = true;
  Op& other = Commit(0, 7, {{"z", "1"}});
  Feed& feed = journal_.feeds.emplace_back(Feed{"a stream", {}, 5, 7, 20});
  const auto with = [&](uint64_t x, uint64_t y, uint64_t z) {
    feed.changes = {{7, Row("x", "1", 7), 20, false, x},
                    {7, Row("y", "1", 7), 20, false, y},
                    {7, Row("z", "1", 7), 20, false, z}};
    return Broken();
  };
  EXPECT_EQ(with(3, 3, 0), "");
  EXPECT_EQ(with(3, 4, 0), "Changes");
  EXPECT_EQ(with(0, 0, 0), "Changes");
  EXPECT_EQ(with(3, 3, 4), "Changes");
  other.is_transaction = true;
  EXPECT_EQ(with(3, 3, 4), "");
  EXPECT_EQ(with(3, 3, 3), "Changes");
}

TEST_F(JudgeTest, FindsARunThatSawHalfACommit) {
  Commit(0, 7, {{"index", "1"}, {"row", "1"}});
  Commit(10, 9, {{"index", "2"}, {"row"}});
  Op& read = Add(10, Op::Reads::kFrom, 0, {Row("index", "1", 7), Row("row", "1", 7)});
  EXPECT_EQ(Broken(), "");
  read.facts[1] = {"row"};
  EXPECT_EQ(Broken(), "Strict Serializability");
}

TEST_F(JudgeTest, FindsARunThatMissedAKeyWhichCameAndWent) {
  Commit(0, 5, {{"right", "1"}});
  for (const uint64_t version : {7, 11}) {
    Commit(10, version, {{"left", std::to_string(version)}, {"right"}});
    Commit(10, version + 2, {{"left"}, {"right", std::to_string(version)}});
  }
  Op& read = Add(10, Op::Reads::kFrom, 0, {{"left"}, Row("right", "7", 9)});
  EXPECT_EQ(Broken(), "");
  read.facts[1] = {"right"};
  EXPECT_EQ(Broken(), "Strict Serializability");
}

TEST_F(JudgeTest, FindsAnAddThatMissedAnother) {
  Commit(0, 7, {{"x", "2", 0, 0, false, 2}});
  Op& second = Commit(0, 8, {{"x", "5", 0, 0, false, 3}});
  EXPECT_EQ(Broken(), "");
  second.writes[0].value = "3";
  EXPECT_EQ(Broken(), "Adds");
}

TEST_F(JudgeTest, FindsAnExpiryThatWasNotKept) {
  Commit(0, kMs, {{"x", "1", 5}});
  Commit(10, 2 * kMs, {{"x", "2", 1, 0, true}});
  Op& read = Get(20, {"x", true, 2 * kMs, "2", 6 * kMs});
  EXPECT_EQ(Broken(), "");
  read.facts[0].expires = 3 * kMs;
  EXPECT_EQ(Broken(), "Strict Serializability");
}

TEST_F(JudgeTest, FindsEventsThatAreMissingOrOutOfOrder) {
  Commit(0, 7, {{"x", "1"}}).offset = 0;
  Op& second = Commit(0, 8, {{"y", "2"}});
  second.offset = 1;
  journal_.events = {{0, 7, ""}, {1, 8, ""}};
  EXPECT_EQ(Broken(), "");
  second.version = journal_.events[1].version = 6;
  EXPECT_EQ(Broken(), "Events");
  second.version = 8;
  journal_.events.pop_back();
  EXPECT_EQ(Broken(), "Events");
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
