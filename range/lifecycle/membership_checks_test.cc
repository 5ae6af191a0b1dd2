// Tests membership_checks.h without a Store around it.

#include "range/lifecycle/membership_checks.h"

#include <gtest/gtest.h>

#include <vector>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

using consensus::AppendReply;
using consensus::Instant;
using consensus::Message;
using consensus::ProbeRequest;
using consensus::Removed;

class MembershipChecksTest : public ReplicaBench {
 protected:
  MembershipChecks checks{options.lease_duration, &replicas, &outbox};
};

TEST_F(MembershipChecksTest, TellsOnlyFormerMembersThatAsk) {
  const Replica* replica = AddFollower(Range(5, "a", "m", {1, 3}, 4));
  EXPECT_FALSE(checks.TellIfRemoved(*replica, From(3, 5, ProbeRequest{})));
  EXPECT_FALSE(checks.TellIfRemoved(*replica, From(4, 5, ProbeRequest{})));
  EXPECT_FALSE(checks.TellIfRemoved(*replica, From(2, 5, AppendReply{})));
  EXPECT_TRUE(checks.TellIfRemoved(*replica, From(2, 5, ProbeRequest{})));
  EXPECT_EQ(TakeOnly<Removed>().generation, Generation(4));
}

TEST_F(MembershipChecksTest, SendsThreeNoticesToADepartedMember) {
  const Replica* leader = AddLoneLeader();
  checks.NoteDepartures(now, *leader, {Range(5, "a", "m", {1, 2}), leader->descriptor()});
  for (int i = 0; i < 10; ++i) {
    checks.SendNotices(now);
    Advance(kLease / 2);
  }
  EXPECT_EQ(TakeSent().size(), 3u);
  EXPECT_EQ(checks.NextDeadline(), Instant::max());
}

TEST_F(MembershipChecksTest, AsksEachOtherMemberInRotation) {
  AddFollower(Range(5, "a", "m"));
  for (int i = 0; i < 6; ++i) {
    checks.AskPeriodically(now);
    Advance(kLease / 2);
  }
  const std::vector<Message> sent = TakeSent();
  ASSERT_EQ(sent.size(), 2u);
  EXPECT_TRUE(IsQuestion(sent[0]));
  EXPECT_NE(sent[0].to, sent[1].to);
}

}  // namespace
}  // namespace rasputin::range
