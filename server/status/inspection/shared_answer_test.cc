// Checks that callers share one computation, and that the waiting ones are bounded.

#include "server/status/inspection/shared_answer.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

class SharedAnswerTest : public ::testing::Test {
 protected:
  bool Ask() {
    return shared_.Get([this](const CallResult& result) { answers_.push_back(result.message); });
  }

  ManualScheduler scheduler_;
  int computed_ = 0;
  SharedAnswer shared_{&scheduler_, [this] { return Instant(scheduler_.elapsed()); },
                       [this] {
                         CallResult result;
                         result.message = std::to_string(++computed_);
                         return result;
                       }};
  std::vector<std::string> answers_;
};

TEST_F(SharedAnswerTest, ComputesTwiceASecondAtMostAndGivesNoOlderAnswer) {
  Ask();
  Ask();
  EXPECT_TRUE(answers_.empty());
  scheduler_.Advance(400);
  Ask();
  scheduler_.Advance(99);
  Ask();
  EXPECT_EQ(answers_.size(), 2u);
  scheduler_.Advance(1);
  EXPECT_EQ(answers_, (std::vector<std::string>{"1", "1", "2", "2"}));
}

TEST_F(SharedAnswerTest, RefusesCallersBeyondItsBoundUntilItHasAnswered) {
  for (size_t i = 0; i < SharedAnswer::kWaitingMax; ++i) ASSERT_TRUE(Ask());
  EXPECT_FALSE(Ask());
  scheduler_.Advance();
  EXPECT_EQ(answers_.size(), SharedAnswer::kWaitingMax);
  EXPECT_TRUE(Ask());
}

}  // namespace
}  // namespace rasputin::server
