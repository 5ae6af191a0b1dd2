// Tests which calls outlast their deadlines [E-10].

#include "server/front/routing/patience.h"

#include <chrono>

#include "api/text/reason.h"
#include "gtest/gtest.h"
#include "server/front/routing/testing/routing_bench.h"

namespace rasputin::server {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class PatienceTest : public testing::Test, protected RoutingBench {
 protected:
  PatienceTest() {
    call_.repeatable = true;
    call_.patient_until = Instant::max();
    Patience::Begin(now, &call_);
  }
  // Returns the time that the call has afterwards.
  Duration Prolong(Duration left, bool seems_busy = false) {
    call_.deadline = now.boot + left;
    patience_.Prolong(now, seems_busy, &call_);
    return call_.deadline - now.boot;
  }

  Patience patience_{&router, &store, &reach};
  RangeCall call_;
};

TEST_F(PatienceTest, OnlyANearDeadlineOfARepeatableCallMoves) {
  router.LearnLeader(kRangeId, 2);
  EXPECT_EQ(Prolong(seconds(1)), seconds(1));
  EXPECT_EQ(Prolong(milliseconds(1)), seconds(7));
  call_.repeatable = false;
  EXPECT_EQ(Prolong(milliseconds(1)), milliseconds(1));
}

TEST_F(PatienceTest, ACallWaitsForTwoMinutesAtMost) {
  now.boot += seconds(118);
  EXPECT_EQ(Prolong(milliseconds(1), /*seems_busy=*/true), seconds(2));
}

TEST_F(PatienceTest, ACallDoesNotOutlastARangeWithoutALeader) {
  EXPECT_EQ(Prolong(milliseconds(1)), milliseconds(1));
  store.replica.emplace();
  EXPECT_EQ(Prolong(milliseconds(1), /*seems_busy=*/true), milliseconds(1));
  store.replica->leader_store = StoreId(2);
  EXPECT_EQ(Prolong(milliseconds(1)), seconds(7));
}

TEST_F(PatienceTest, AFullQueueOfAKeyspaceIsAShortWaitButAFullDiskIsNot) {
  call_.operation = kv::Operation::kKeyspaceChanges;
  range::Response full = range::Refuse(range::Outcome::kOverloaded, "the queue is full");
  full.retry_after = seconds(5);
  EXPECT_TRUE(IsCrowdedOut(call_, full));
  EXPECT_EQ(AsShortWait(full).outcome, range::Outcome::kDeadlineExceeded);
  EXPECT_EQ(AsShortWait(full).retry_after, milliseconds(100));
  full.reason = api::Reason::kDiskFull;
  EXPECT_FALSE(IsCrowdedOut(call_, full));
}

}  // namespace
}  // namespace rasputin::server
