// Tests how a problem gets its advice from the table.

#include "server/status/inspection/problem_kinds.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/status/inspection/problem_table.h"

namespace rasputin::server {
namespace {

TEST(ProblemKinds, AFactReplacesItsWordsUnlessItIsUnknown) {
  constexpr char kText[] = "Bring {stores|them} back.";
  EXPECT_EQ(FillAdvice(kText, {{"stores", "store 3"}}), "Bring store 3 back.");
  EXPECT_EQ(FillAdvice(kText, {{"stores", ""}, {"range", 7}}), "Bring them back.");
  EXPECT_EQ(FillAdvice(kText, {{"stores", "{a|b} [c]"}}), "Bring {a|b} [c] back.");
}

TEST(ProblemKinds, ALinkLeavesOnlyItsWords) {
  EXPECT_EQ(FillAdvice("[Run NTP](cluster.md#clocks) (now).", {}), "Run NTP (now).");
}

TEST(ProblemKinds, ACaseHasTheIdAndSeverityOfItsProblem) {
  const admin::v1::Problem problem =
      MakeProblem("replica-halted/everywhere", 2, "It has halted.", {{"range", 7}, {"index", 41}});
  EXPECT_EQ(problem.id(), "replica-halted");
  EXPECT_EQ(problem.severity(), admin::v1::SEVERITY_CRITICAL);
  EXPECT_THAT(problem.advice(), testing::HasSubstr("--skip-entries=7:41."));
}

TEST(ProblemKinds, NoMarkOfTheTableReachesTheOperator) {
  for (const ProblemKind& kind : ProblemKinds()) {
    for (const ProblemAdvice& advice : kind.advice) {
      const std::string shown = FillAdvice(advice.text, {}) + FillAdvice(advice.command, {});
      EXPECT_EQ(shown.find_first_of("{|}[]#"), std::string::npos) << shown;
    }
  }
}

}  // namespace
}  // namespace rasputin::server
