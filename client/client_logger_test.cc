// Tests when a logger speaks of an outage.

#include "client/client_logger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <vector>

namespace rasputin::client {

namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class Outages : public ::testing::Test {
 protected:
  void FailAt(int since, int now) const {
    const ClientLogger::Clock::time_point zero;
    logger_.OnFailure("a:1", "refused", zero + std::chrono::seconds(since),
                      zero + std::chrono::seconds(now));
  }

  std::vector<std::string> lines_;
  const ClientLogger logger_{[this](auto, const std::string& line) { lines_.push_back(line); }};
};

TEST_F(Outages, AreReportedAfterThreeSecondsThenEveryThirtyAndAtTheirEnd) {
  for (int now = 0; now < 40; ++now) {
    FailAt(now, now);
    logger_.OnRepeat("a:1", "refused");
    logger_.OnAnswer("b:1");
  }
  ClientLogger(logger_).OnAnswer("a:1");
  logger_.OnAnswer("a:1");
  for (int now = 41; now < 45; ++now) FailAt(now, now);
  EXPECT_THAT(lines_, ElementsAre(HasSubstr("a:1 have failed for 3 s: refused"),
                                  HasSubstr("for 33 s"), HasSubstr("again"), HasSubstr("for 3 s")));
}

TEST_F(Outages, AreNotMadeOfSingleFailures) {
  FailAt(0, 0);
  logger_.OnAnswer("a:1");
  FailAt(5, 5);
  FailAt(100, 100);
  EXPECT_THAT(lines_, ElementsAre());
}

TEST_F(Outages, OfOneCallAreReportedOnceWhileOthersSucceed) {
  for (int now = 0; now < 30; ++now) {
    FailAt(0, now);
    logger_.OnAnswer("a:1");
  }
  EXPECT_THAT(lines_, ElementsAre(HasSubstr("for 3 s"), HasSubstr("again")));
}

}  // namespace

}  // namespace rasputin::client
