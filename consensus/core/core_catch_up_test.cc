// Tests that a leader has its owner read the entries that only the disk holds.

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "consensus/core/core.h"
#include "consensus/core/testing/lone_core.h"
#include "gtest/gtest.h"

namespace rasputin::consensus {
namespace {

// The core leads with member 2. Member 3 lacks the entries 1 to 6, which have left the memory.
class CatchUpTest : public testing::Test, public LoneCore {
 protected:
  CatchUpTest() {
    options.max_append_bytes = 2;
    Start();
    SupportFromPeer(2, 1, std::chrono::hours(1));
    SupportFromPeer(3, 1, std::chrono::hours(1));
    Elect();
    Acknowledge(2);
    AppendReply bound;
    bound.accepted = true;
    bound.bound_epoch = Epoch(1);
    bound.read_context = Last<AppendRequest>(3)->read_context;
    Step(3, core->term().value(), bound);
    for (int i = 0; i < 5; ++i) core->Propose(now, absl::Cord("x"));
    Settle();
    for (int i = 0; i < 2; ++i) Acknowledge(2);
    log->Evict(Index(6));
    log->set_unreadable(true);
    Clear();
    Advance(options.retry_interval);
  }
  ~CatchUpTest() override { EXPECT_EQ(violations, std::vector<std::string>()); }

  // Returns the entries from `first` to `last`.
  std::vector<Entry> Slice(int first, int last) const {
    return {log->entries().begin() + first - 1, log->entries().begin() + last};
  }
  void Deliver(std::vector<Entry> entries) {
    Clear();
    core->OnEntriesRead(ReplicaId(3), std::move(entries));
    Settle();
  }
  std::vector<uint64_t> SentSizes() const {
    std::vector<uint64_t> sizes;
    for (const Message& m : sent) {
      if (m.to == ReplicaId(3)) sizes.push_back(std::get<AppendRequest>(m.body).entries.size());
    }
    return sizes;
  }
};

TEST_F(CatchUpTest, AsksOnceAndSendsNothingMeanwhile) {
  Advance(10 * options.retry_interval);
  ASSERT_EQ(entries_wanted.size(), 1u);
  EXPECT_EQ(entries_wanted[0].first, Index(1));
  EXPECT_EQ(entries_wanted[0].max_bytes, options.max_append_bytes);
  EXPECT_EQ(SentSizes(), std::vector<uint64_t>());
}

TEST_F(CatchUpTest, AsksForAWindowOnceAProbeIsAnsweredAndSendsItInParts) {
  Deliver(Slice(1, 1));
  Acknowledge(3);
  ASSERT_EQ(entries_wanted.size(), 1u);
  EXPECT_EQ(entries_wanted[0].first, Index(2));
  EXPECT_EQ(entries_wanted[0].max_bytes, options.max_inflight_bytes);
  Deliver(Slice(2, 6));
  EXPECT_EQ(SentSizes(), (std::vector<uint64_t>{2, 2, 1}));
}

TEST_F(CatchUpTest, AsksAgainAfterEntriesThatAreMissingOrOverwritten) {
  std::vector<Entry> overwritten = Slice(1, 2);
  overwritten.back().term = Term(9);
  for (const std::vector<Entry>& entries : {std::vector<Entry>(), overwritten}) {
    Deliver(entries);
    EXPECT_EQ(SentSizes(), std::vector<uint64_t>());
    EXPECT_EQ(entries_wanted.size(), 1u);
  }
}

TEST_F(CatchUpTest, IgnoresTheAnswerToAnotherQuestion) {
  Deliver(Slice(2, 3));
  EXPECT_TRUE(sent.empty() && entries_wanted.empty());
}

TEST_F(CatchUpTest, RepeatsABindingMeanwhile) {
  SupportFromPeer(3, 2, std::chrono::hours(1));
  Advance(Duration::zero());
  Advance(8 * options.retry_interval);
  EXPECT_EQ(SentSizes(), (std::vector<uint64_t>{0, 0}));
}

TEST_F(CatchUpTest, ASlowReadEndsTheLeadershipOnlyAfterTenTimesAsLong) {
  log->set_unreadable(false);
  core->Propose(now, absl::Cord("x"));
  Settle();
  for (int i = 0; i < 19; ++i) Advance(kD / 2);
  EXPECT_EQ(core->role(), Role::kLeader);
  Advance(kD);
  EXPECT_NE(core->role(), Role::kLeader);
}

TEST_F(CatchUpTest, PromptReadsForASilentVoterGainNoTime) {
  log->set_unreadable(false);
  core->Propose(now, absl::Cord("x"));
  const Instant end = now.boot + kD;
  for (; now.boot < end; AdvanceToDeadline()) {
    if (!entries_wanted.empty()) Deliver(Slice(1, 1));
  }
  EXPECT_NE(core->role(), Role::kLeader);
}

TEST_F(CatchUpTest, AHandoverToThatMemberStopsWritesOnlyOnceTheRestIsInMemory) {
  ASSERT_TRUE(core->TransferLeadership(now, ReplicaId(3)));
  EXPECT_EQ(core->Propose(now, absl::Cord("x")).status, ProposeStatus::kAccepted);
  log->Evict(Index());
  EXPECT_NE(core->Propose(now, absl::Cord("x")).status, ProposeStatus::kAccepted);
}

}  // namespace
}  // namespace rasputin::consensus
