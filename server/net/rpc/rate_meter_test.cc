// Tests the pace of a limited user in virtual time, also with clients that repeat as libraries do.

#include "server/net/rpc/rate_meter.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <random>
#include <utility>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

class RateMeterTest : public ::testing::Test {
 protected:
  using Millis = std::chrono::milliseconds;
  using Secs = std::chrono::seconds;

  // Begins its next call as soon as one has ended.
  struct Program {
    uint64_t operations = 1;
    bool is_pipeline = false;
    uint64_t done = 0;
    uint64_t failed = 0;
  };
  struct Attempt {
    Program* program;
    uint64_t request = 0;
    consensus::Instant deadline{};
    int refusals = 0;
  };

  RateMeter::Verdict Ask(uint64_t request, uint64_t operations = 1, bool is_urgent = false) {
    return meter_.Admit(now_,
                        {meter_.CostOf(operations, 0), request, now_ + Secs(2), false, is_urgent});
  }
  void Begin(Program* program, consensus::Instant at, int calls = 1) {
    const Secs timeout(program->is_pipeline ? 300 : 10);
    while (calls-- > 0) attempts_.emplace(at, Attempt{program, ++requests_, at + timeout});
  }
  // Follows [L-5].
  void Run(Secs time) {
    for (const consensus::Instant end = now_ + time; attempts_.begin()->first < end;) {
      auto [at, attempt] = std::pair(*attempts_.begin());
      attempts_.erase(attempts_.begin());
      now_ = at;
      Program* const program = attempt.program;
      const consensus::Duration left = attempt.deadline - now_;
      const consensus::Duration time_of_attempt = std::min<consensus::Duration>(left, Secs(3));
      const RateMeter::Verdict verdict = meter_.Admit(
          now_, {meter_.CostOf(program->operations, 0), attempt.request,
                 now_ + (program->is_pipeline ? time_of_attempt / 2 : time_of_attempt * 2 / 3),
                 program->is_pipeline});
      const consensus::Duration advice = verdict.at - now_;
      if (verdict.admitted) {
        program->done += program->operations;
        Begin(program, verdict.at + Millis(2));
      } else if (++attempt.refusals == 5 || advice >= left) {
        ++program->failed;
        Begin(program, now_ + Millis(2));
      } else {
        const consensus::Duration wait = advice + advice * static_cast<int>(random_() % 500) / 1000;
        attempts_.emplace(now_ + std::max(std::min(wait, left / 2), advice), attempt);
      }
    }
  }

  consensus::Instant now_{Secs(100)};
  RateMeter meter_;
  std::multimap<consensus::Instant, Attempt> attempts_;
  uint64_t requests_ = 0;
  std::minstd_rand random_;
};

TEST_F(RateMeterTest, TheScarcerRateSetsTheCostWhichIsBounded) {
  meter_.SetRates(100, 1000);
  EXPECT_EQ(meter_.CostOf(2, 10), Millis(20));
  EXPECT_EQ(meter_.CostOf(2, 500), Millis(500));
  EXPECT_EQ(meter_.CostOf(UINT64_MAX, 0), RateMeter::kCostMax);
  meter_.SetRates(0, 1000);
  EXPECT_EQ(meter_.CostOf(1000, 1), Millis(1));
}

TEST_F(RateMeterTest, ACallIsRefusedOnlyIfItCannotWaitAndItsRepeatGoesBeforeNewcomers) {
  meter_.SetRates(1, 0);
  for (const int wait : {0, 0, 1, 2}) EXPECT_EQ(Ask(0).at - now_, Secs(wait));
  const RateMeter::Verdict refused = Ask(7);
  EXPECT_FALSE(refused.admitted);
  EXPECT_EQ(refused.at - now_, Secs(3));
  now_ = refused.at;
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(Ask(0).admitted);
  EXPECT_FALSE(Ask(8).admitted);
  EXPECT_EQ(Ask(7).at - now_, Secs(2));
  EXPECT_FALSE(Ask(7).admitted);
}

TEST_F(RateMeterTest, AnUrgentCallDoesNotWaitButIsNoWayAroundTheLimit) {
  meter_.SetRates(1, 0);
  for (int i = 0; i < 6; ++i) EXPECT_EQ(Ask(0, 1, /*is_urgent=*/true).at, now_);
  EXPECT_FALSE(Ask(0, 1, /*is_urgent=*/true).admitted);
}

TEST_F(RateMeterTest, LargeAnswersDelayLaterCallsForABoundedTimeAndANewLimitAppliesAtOnce) {
  meter_.SetRates(1, 0);
  for (int i = 0; i < 100; ++i) meter_.Correct(now_, Secs(1));
  EXPECT_EQ(meter_.spent_at() - now_, RateMeter::kCostMax);
  meter_.SetRates(2, 0);
  EXPECT_EQ(Ask(0).at, now_);
}

TEST_F(RateMeterTest, AFloodThatNeverRepeatsGetsTheWholeRateAndLeavesNoLine) {
  meter_.SetRates(100, 0);
  int admitted = 0;
  for (int i = 1; i <= 600'000; ++i, now_ += Millis(1)) admitted += Ask(i).admitted ? 1 : 0;
  EXPECT_NEAR(admitted, 60'300, 10);
  now_ += Secs(5);
  EXPECT_TRUE(Ask(0, 400).admitted);
  EXPECT_EQ(Ask(0).at - now_, Secs(3));
}

TEST_F(RateMeterTest, UsualProgramsRunAtTheLimitWithoutAFailure) {
  struct Case {
    uint64_t rate;
    Program program;
    int calls;
  };
  for (Case one : {Case{100, {}, 1}, Case{100, {}, 32}, Case{100, {}, 400}, Case{500, {1000}, 1},
                   Case{500, {1000}, 2}, Case{250, {1000}, 1}, Case{500, {100}, 16},
                   Case{500, {1, true}, 1024}, Case{500, {1, true}, 4096},
                   Case{100, {1, true}, 4096}, Case{30, {1, true}, 4096}}) {
    SCOPED_TRACE(testing::Message()
                 << one.calls << " calls of " << one.program.operations << " at " << one.rate);
    attempts_.clear();
    meter_ = RateMeter();
    meter_.SetRates(one.rate, 0);
    Begin(&one.program, now_, one.calls);
    Run(Secs(1000));
    EXPECT_EQ(one.program.failed, 0u);
    EXPECT_NEAR(one.program.done / 1000.0, one.rate, one.rate * 0.05);
  }
}

TEST_F(RateMeterTest, SingleCallsGetThroughBesideTheBacklogOfAPipeline) {
  meter_.SetRates(100, 0);
  Program pipeline{1, true};
  Program threads;
  Begin(&pipeline, now_, 4096);
  Begin(&threads, now_, 32);
  Run(Secs(1000));
  EXPECT_EQ(pipeline.failed + threads.failed, 0u);
  EXPECT_GT(threads.done, 5'000u);
  EXPECT_NEAR(pipeline.done + threads.done, 100'000, 2'000);
}

}  // namespace
}  // namespace rasputin::server
