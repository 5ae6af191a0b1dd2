// Tests when a connection drains, retires and closes.

#include "server/net/transport/closing_schedule.h"

#include <chrono>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using consensus::Instant;
using Change = ClosingSchedule::Change;

Instant At(int milliseconds) { return Instant(std::chrono::milliseconds(milliseconds)); }

TEST(ClosingSchedule, ADrainGivesOneNoticeAndClosesAtTheEarliestTime) {
  ClosingSchedule schedule;
  EXPECT_EQ(schedule.NextDeadline(), Instant::max());
  EXPECT_EQ(schedule.Drain(At(0), At(5000)), Change::kNoticeDue);
  EXPECT_EQ(schedule.Drain(At(1), At(6000)), Change::kNone);
  EXPECT_EQ(schedule.Drain(At(2), At(3000)), Change::kCloseHastened);
  EXPECT_FALSE(schedule.MustClose(At(2999)));
  EXPECT_TRUE(schedule.MustClose(At(3000)));
}

TEST(ClosingSchedule, ADrainDoesNotWaitLongForItsPing) {
  ClosingSchedule schedule;
  schedule.Drain(At(0), At(5000));
  EXPECT_EQ(schedule.NextOfDrain(), At(200));
  EXPECT_FALSE(schedule.TakeDue(At(199)).begins_draining);
  EXPECT_TRUE(schedule.TakeDue(At(200)).begins_draining);
  EXPECT_FALSE(schedule.TakeDue(At(201)).begins_draining);
  EXPECT_TRUE(schedule.draining());
  EXPECT_EQ(schedule.NextDeadline(), At(5000));
}

TEST(ClosingSchedule, TheAnswerToThePingEndsTheWait) {
  ClosingSchedule schedule;
  schedule.Drain(At(0), At(5000));
  schedule.OnPingAnswered(At(7));
  EXPECT_TRUE(schedule.TakeDue(At(7)).begins_draining);
  EXPECT_FALSE(schedule.awaits_ping());
}

TEST(ClosingSchedule, ALateNoticeOfRetirementLeavesTheWholeGrace) {
  ClosingSchedule schedule;
  schedule.RetireAt(At(1000), std::chrono::milliseconds(100));
  const ClosingSchedule::Steps steps = schedule.TakeDue(At(1500));
  EXPECT_TRUE(steps.retires);
  EXPECT_FALSE(steps.ends_grace);
  EXPECT_EQ(schedule.NextDeadline(), At(1600));
  EXPECT_TRUE(schedule.TakeDue(At(1600)).ends_grace);
  EXPECT_FALSE(schedule.MustClose(At(999999))) << "open streams go on";
}

TEST(ClosingSchedule, EachRequestOfPlainHttpPutsIdlenessOff) {
  ClosingSchedule schedule;
  const Instant first = schedule.OnTranslatedRequest(At(0));
  const Instant second = schedule.OnTranslatedRequest(At(1));
  EXPECT_FALSE(schedule.TakeDue(first).may_be_idle);
  EXPECT_TRUE(schedule.TakeDue(second).may_be_idle);
  EXPECT_EQ(schedule.NextDeadline(), second + kTranslatedIdleTime);
}

TEST(ClosingSchedule, CallsAreStoppedOnce) {
  ClosingSchedule schedule;
  EXPECT_TRUE(schedule.StopCalls());
  EXPECT_FALSE(schedule.StopCalls());
  EXPECT_FALSE(schedule.takes_calls());
}

}  // namespace
}  // namespace rasputin::server
