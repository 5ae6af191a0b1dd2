// Tests unknown_ranges.h without a Store around it.

#include "range/lifecycle/unknown_ranges.h"

#include <gtest/gtest.h>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

using consensus::AppendReply;
using consensus::AppendRequest;
using consensus::Index;
using consensus::ProbeRequest;
using consensus::Term;

class UnknownRangesTest : public ReplicaBench {
 protected:
  UnknownRanges unknown{options.lease_duration, &replicas, &outbox};
};

TEST_F(UnknownRangesTest, RejectsALeadersAppendAtALimitedRate) {
  unknown.AskForSnapshot(now, From(2, 5, AppendRequest{}));
  EXPECT_FALSE(TakeOnly<AppendReply>().accepted);
  unknown.AskForSnapshot(now, From(2, 5, AppendRequest{}));
  EXPECT_EQ(TakeSent().size(), 0u);
}

TEST_F(UnknownRangesTest, AsksACandidateForItsWholeLog) {
  unknown.AskForSnapshot(now, From(2, 5, ProbeRequest{}));
  EXPECT_EQ(TakeOnly<consensus::PullRequest>().after.index, Index());
}

TEST_F(UnknownRangesTest, WaitsIfALocalSplitMayCreateTheRange) {
  AddFollower(Range(5, "a", "z"));
  unknown.AskForSnapshot(now, From(2, 6, AppendRequest{}));
  EXPECT_EQ(TakeSent().size(), 0u);
  Advance(kLease / 4);
  unknown.AskForSnapshot(now, From(2, 6, AppendRequest{}));
  EXPECT_EQ(TakeSent().size(), 1u);
}

TEST_F(UnknownRangesTest, ReleasesAFollowerOfAReplicaThatIsGone) {
  unknown.AnswerReleaseQuery(From(2, 5, consensus::ReleaseQuery{Term(7)}));
  EXPECT_EQ(TakeOnly<consensus::Release>().released_term, Term(7));
}

}  // namespace
}  // namespace rasputin::range
