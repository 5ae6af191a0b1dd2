// Tests proposals.h without a Store around it.

#include "range/replica/proposals.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

class ProposalsTest : public ReplicaBench {
 protected:
  void Add(uint64_t term, uint64_t index) {
    Proposal proposal;
    proposal.term = consensus::Term(term);
    proposal.index = consensus::Index(index);
    proposal.origin_sequence = index;
    proposal.operation = kv::Operation::kSet;
    proposal.completion = this;
    proposals.Add(proposal, outbox.answers());
  }
  void OnApplied(uint64_t term, uint64_t index, uint64_t origin) {
    kv::Command command;
    command.origin = origin;
    command.origin_sequence = index;
    const kv::Outcome outcome;
    proposals.AnswerUpTo(
        {consensus::Term(term), consensus::Index(index), consensus::EntryType::kCommand, {}},
        &command, &outcome, outbox.answers());
  }

  ReplicaState* const state = &AddFollower(Range(5, "a", "m"))->state();
  LockWaits locks{state};
  FreezeWaits freezes{state};
  Proposals proposals{state, &locks, &freezes};
};

TEST_F(ProposalsTest, OnlyItsOwnEntryAnswersAProposalWithSuccess) {
  for (const uint64_t index : {2, 3, 4}) Add(1, index);
  OnApplied(1, 2, /*origin=*/1);
  OnApplied(2, 3, /*origin=*/2);
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kOk, Outcome::kNotLeader}));
  EXPECT_EQ(proposals.last()->index.value(), 4u);
}

TEST_F(ProposalsTest, TheOutcomeOfAReplacedEntryIsUnknown) {
  Add(1, 2);
  Add(1, 3);
  Add(3, 3);
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kOutcomeUnknown}));
}

TEST_F(ProposalsTest, AnEarlyAnswerIsTheOnlyOne) {
  Add(1, 2);
  proposals.AckLeaderOnly(consensus::Index(2), "", outbox.answers());
  proposals.Abandon(outbox.answers());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kOk}));
}

TEST_F(ProposalsTest, AFormerLeaderThatHasLostAllPeersGivesUpAtOnce) {
  Add(1, 2);
  proposals.Expire(now, kLease, outbox.answers());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kOutcomeUnknown}));
}

TEST_F(ProposalsTest, AFormerLeaderGivesUpAfterTheTimeout) {
  leases.Apply(SupportBy(2));
  EXPECT_FALSE(proposals.Expiry(kLease).has_value());
  Add(1, 2);
  proposals.Expire(now, kLease, outbox.answers());
  EXPECT_TRUE(TakeOutcomes().empty());
  Advance(proposals.Expiry(kLease).value() - now.boot);
  proposals.Expire(now, kLease, outbox.answers());
  EXPECT_EQ(TakeOutcomes(), (std::vector<Outcome>{Outcome::kOutcomeUnknown}));
}

}  // namespace
}  // namespace rasputin::range
