// Tests the timers, the limits and the final answers of a dispatcher's calls.

#include "server/front/routing/pending_calls.h"

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "server/front/ports/wait_tally.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using std::chrono::seconds;

class PendingCallsTest : public testing::Test {
 protected:
  PendingCall* Add(Duration due_in, uint64_t collection = 2, size_t bytes = 0) {
    RangeCall call;
    call.first_key = api::FullKey(collection, "k");
    call.body = std::string(bytes, 'v');
    const auto done = [this](const ClockReading&, RangeAnswer answer) {
      outcomes_.push_back(answer.outcome());
    };
    PendingCall* pending = calls_.Add(++last_id_, std::move(call), done, api::Backoff({}, 1));
    calls_.SetTimer(pending, now_.boot + due_in);
    return pending;
  }
  Outcome FinishAfterUnknownAttempt(bool mutates, Outcome last) {
    PendingCall* pending = Add(seconds(1));
    pending->call.mutates = mutates;
    pending->call.maybe_executed = true;
    calls_.Finish(pending, range::Refuse(last));
    calls_.Deliver(now_);
    return outcomes_.back();
  }

  ClockReading now_;
  uint64_t last_id_ = 0;
  std::vector<Outcome> outcomes_;
  PendingCalls calls_{/*parked_requests_max=*/2, /*parked_bytes_max=*/100};
};

TEST_F(PendingCallsTest, CallsAreDueInTheOrderOfTheirTimers) {
  PendingCall* late = Add(seconds(3));
  PendingCall* early = Add(seconds(2));
  calls_.Hasten(early, now_.boot + seconds(9));
  EXPECT_EQ(calls_.List(), (std::vector<PendingCall*>{early, late}));
  calls_.Hasten(late, now_.boot + seconds(1));
  EXPECT_EQ(calls_.NextDeadline(), now_.boot + seconds(1));
  now_.boot += seconds(1);
  EXPECT_EQ(calls_.TakeDue(now_), late);
  EXPECT_EQ(calls_.TakeDue(now_), nullptr);
}

TEST_F(PendingCallsTest, AnAnswerWaitsForItsDeliveryAndComesOnce) {
  calls_.Finish(Add(seconds(1)), {});
  EXPECT_EQ(calls_.Find(last_id_), nullptr);
  EXPECT_TRUE(outcomes_.empty());
  EXPECT_EQ(calls_.NextDeadline(), Instant::min());
  EXPECT_TRUE(calls_.Deliver(now_));
  EXPECT_FALSE(calls_.Deliver(now_));
  EXPECT_EQ(outcomes_.size(), 1u);
  EXPECT_EQ(calls_.NextDeadline(), Instant::max());
}

TEST_F(PendingCallsTest, OnlyAMutationThatMayHaveBeenExecutedHasAnUnknownOutcome) {
  EXPECT_EQ(FinishAfterUnknownAttempt(true, Outcome::kNotLeader), Outcome::kOutcomeUnknown);
  EXPECT_EQ(FinishAfterUnknownAttempt(true, Outcome::kOk), Outcome::kOk);
  EXPECT_EQ(FinishAfterUnknownAttempt(false, Outcome::kOutcomeUnknown), Outcome::kNotLeader);
}

TEST_F(PendingCallsTest, EachCollectionParksABoundedNumberOfCallsAndBytes) {
  PendingCall* large = Add(seconds(1), 2, 500);
  EXPECT_TRUE(calls_.Park(large)) << "the first call may have any size";
  EXPECT_FALSE(calls_.Park(Add(seconds(1), 2)));
  EXPECT_TRUE(calls_.Park(Add(seconds(1), 3)));
  calls_.Finish(large, {});
  EXPECT_TRUE(calls_.Park(Add(seconds(1), 2)));
  EXPECT_TRUE(calls_.Park(Add(seconds(1), 2)));
  EXPECT_FALSE(calls_.Park(Add(seconds(1), 2)));
}

TEST_F(PendingCallsTest, OperatorsSeeOnlyCallsThatHaveWaitedForAWhile) {
  Add(seconds(5))->state = PendingCall::State::kLookingUp;
  WaitTally tally;
  calls_.CountWaits(now_, &tally);
  EXPECT_TRUE(tally.Worst(9).empty());
  now_.boot += seconds(1);
  calls_.CountWaits(now_, &tally);
  EXPECT_EQ(tally.Worst(9).at(0).waits_for(), "the directory to name a range");
}

}  // namespace
}  // namespace rasputin::server
