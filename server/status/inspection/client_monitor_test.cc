// Tests what operators learn about the troubles of clients.

#include "server/status/inspection/client_monitor.h"

#include <chrono>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/status/inspection/client_problems.h"
#include "server/status/inspection/testing/test_survey.h"

namespace rasputin::server {
namespace {

class ClientMonitorTest : public ::testing::Test {
 protected:
  void Pass(int seconds) {
    now_.boot += std::chrono::seconds(seconds);
    monitor_.Review(now_, [](ClientMonitor::Clues* clues) {
      (*clues)["orders"] = {7, 12, 3, "a leader of the range"};
    });
  }
  Problems Diagnose(Survey survey = HealthySurvey()) {
    monitor_.Report(now_.boot, HealthAt(&survey, 2));
    Problems problems;
    FindClientProblems(survey, &problems);
    return problems;
  }

  MetricsRegistry registry_;
  PermissionsHolder permissions_;
  ClientMonitor monitor_{&registry_, &permissions_};
  consensus::ClockReading now_{};
};

TEST_F(ClientMonitorTest, NamesWhatCallsWaitForAndKeepsNamesToTheDetails) {
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(Diagnose().empty());
    monitor_.troubles()->Note(now_.boot, {"waiting", "no answer", "KV/Put", "orders"});
    Pass(5);
  }
  const admin::v1::Problem problem = Diagnose().at(0);
  EXPECT_EQ(problem.text(), "Clients of collection 7 at store 2 wait for answers again and again.");
  EXPECT_THAT(problem.details(),
              testing::ElementsAre(
                  "at store 2, 3 calls of KV/Put for collection orders in range 12, led by store 3 "
                  "(over 10 s, last 5 s ago): no answer; calls wait for a leader of the range"));
  EXPECT_THAT(monitor_.RenderMetrics(now_.boot),
              testing::HasSubstr(R"({collection="7",store="3",reason="waiting",flag=""} 1)"));
  Pass(6);
  EXPECT_TRUE(Diagnose().empty());
  EXPECT_THAT(monitor_.RenderMetrics(now_.boot), testing::EndsWith("client_trouble 0\n"));
}

TEST_F(ClientMonitorTest, AClientThatFailsAtOneNodeAfterTheOtherIsNotMissed) {
  monitor_.troubles()->Note(now_.boot, {"limit", "a--b is full (--calls-max there)"});
  Survey survey = HealthySurvey();
  HealthAt(&survey, 1)->set_troubled_seconds(1 << 7);
  EXPECT_TRUE(Diagnose(survey).empty());
  HealthAt(&survey, 3)->set_troubled_seconds(1 << 14);
  EXPECT_THAT(Diagnose(survey).at(0).advice(), testing::HasSubstr("and check --calls-max."));
}

}  // namespace

}  // namespace rasputin::server
