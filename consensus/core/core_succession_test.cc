// Tests the turns that voters take after a binding has expired [H-20].

#include <cstdint>
#include <set>

#include "consensus/core/core.h"
#include "consensus/core/testing/lone_core.h"
#include "gtest/gtest.h"

namespace rasputin::consensus {
namespace {

constexpr Duration kTurn = kD / 20;
constexpr Duration kRepeat = kD / 100;

// Starts replica `self` of `range`, binds it to replica 2, and lets that binding expire.
void LoseLeader(LoneCore* lone, uint64_t range, uint64_t self = 1) {
  lone->options.range = RangeId(range);
  lone->options.self = ReplicaId(self);
  lone->options.self_store = StoreId(100 + self);
  lone->Start();
  lone->Step(2, 1, LoneCore::Append({}, {1}));
  lone->leases.lowest[StoreId(102)] = Epoch(2);
  lone->Advance(Duration::zero());
}

Duration WaitOf(uint64_t range, uint64_t self, int voters = 3) {
  LoneCore lone(voters);
  LoseLeader(&lone, range, self);
  return lone.core->NextDeadline() - lone.now.boot;
}

// Returns a range in which replica 1 waits this long for its turn.
uint64_t RangeWithWait(Duration wait) {
  uint64_t range = 1;
  while (range < 100 && WaitOf(range, 1) != wait) ++range;
  return range;
}

void AnswerBound(LoneCore* lone, uint64_t from, uint64_t attempt) {
  ProbeReply reply;
  reply.attempt = attempt;
  reply.status = ProbeStatus::kBound;
  reply.bound_to = ReplicaId(2);
  lone->Clear();
  lone->Step(from, 1, reply);
}

TEST(Succession, EachSurvivorHasATurnOfItsOwnAndTheFirstOneDoesNotWait) {
  std::set<uint64_t> firsts;
  for (uint64_t range = 1; range <= 40; ++range) {
    std::set<Duration> waits;
    for (const uint64_t self : {1, 3, 4, 5}) {
      const Duration wait = WaitOf(range, self, 5);
      waits.insert(wait);
      if (wait == Duration::zero()) firsts.insert(self);
    }
    EXPECT_EQ(waits, (std::set<Duration>{0 * kTurn, kTurn, 2 * kTurn, 3 * kTurn})) << range;
  }
  EXPECT_EQ(firsts.size(), 4u);
}

TEST(Succession, ALeaderWhomOnlyAnAnswerNamedIsForgottenWhenNobodyAnswers) {
  LoneCore lone;
  lone.Start();
  const auto await_probe = [&lone] {
    lone.Clear();
    while (lone.Last<ProbeRequest>(3) == nullptr) lone.AdvanceToDeadline();
  };
  await_probe();
  AnswerBound(&lone, 3, lone.Last<ProbeRequest>(3)->attempt);
  await_probe();
  EXPECT_EQ(lone.core->leader_store_hint(), StoreId(102));
  await_probe();
  EXPECT_FALSE(lone.core->leader_store_hint().IsSet());
}

TEST(Succession, AProbeThatMeetsTheOldBindingIsRepeatedForAQuarterOfALease) {
  LoneCore lone;
  LoseLeader(&lone, RangeWithWait(Duration::zero()));
  const Instant expired = lone.now.boot;
  lone.AdvanceToDeadline();
  while (const ProbeRequest* probe = lone.Last<ProbeRequest>(3)) {
    ASSERT_LE(lone.now.boot, expired + kD / 4);
    AnswerBound(&lone, 3, probe->attempt);
    EXPECT_EQ(lone.core->leader_store_hint().IsSet(), lone.now.boot == expired + kD / 4);
    lone.Advance(kRepeat);
  }
  EXPECT_EQ(lone.now.boot, expired + kD / 4 + kRepeat);
  EXPECT_TRUE(lone.violations.empty());
}

TEST(Succession, NoProbeIsRepeatedOnceTheOldLeaderHasAnswered) {
  LoneCore lone;
  LoseLeader(&lone, RangeWithWait(Duration::zero()));
  lone.AdvanceToDeadline();
  const uint64_t attempt = lone.Last<ProbeRequest>(2)->attempt;
  AnswerBound(&lone, 2, attempt);
  AnswerBound(&lone, 3, attempt);
  lone.Advance(kRepeat);
  EXPECT_EQ(lone.Last<ProbeRequest>(3), nullptr);
}

TEST(Succession, OfTwoVotersWhoseProbesCrossOnlyTheLaterOneGivesWay) {
  for (const Duration wait : {Duration::zero(), kTurn}) {
    LoneCore lone;
    LoseLeader(&lone, RangeWithWait(wait));
    lone.AdvanceToDeadline();
    lone.Step(3, 1, ProbeRequest{9, {Term(1), Index(1)}});
    EXPECT_EQ(lone.Last<ProbeReply>(3)->status, ProbeStatus::kOk);
    EXPECT_EQ(lone.core->role(), wait == kTurn ? Role::kFollower : Role::kProbing);
    EXPECT_TRUE(lone.violations.empty());
  }
}

TEST(Succession, APostponedCampaignIsResumedUnlessAnotherVoterHasGotTheVote) {
  for (const bool votes : {false, true}) {
    LoneCore lone;
    LoseLeader(&lone, RangeWithWait(Duration::zero()));
    ASSERT_TRUE(lone.core->IsDueToCampaign(lone.now));
    lone.core->PostponeCampaign(lone.now);
    EXPECT_EQ(votes && lone.AskVote(3, 2, {Term(1), Index(1)}), votes);
    EXPECT_EQ(lone.core->ResumeCampaign(lone.now), !votes);
    EXPECT_EQ(lone.core->IsDueToCampaign(lone.now), !votes);
  }
}

// [H-29]
TEST(Succession, APostponedCampaignHasNoTimerAndOutlastsARefusedVoteInAHigherTerm) {
  LoneCore lone;
  LoseLeader(&lone, RangeWithWait(Duration::zero()));
  lone.core->PostponeCampaign(lone.now);
  EXPECT_FALSE(lone.AskVote(3, 2, LogPosition()));
  EXPECT_EQ(lone.core->term(), Term(2));
  EXPECT_EQ(lone.core->NextDeadline(), Instant::max());
  lone.core->Tick(lone.now);
  EXPECT_EQ(lone.core->role(), Role::kFollower);
  EXPECT_TRUE(lone.core->ResumeCampaign(lone.now));
  EXPECT_TRUE(lone.core->IsDueToCampaign(lone.now));
}

}  // namespace
}  // namespace rasputin::consensus
