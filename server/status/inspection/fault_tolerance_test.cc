// Tests how many nodes, hosts and zones a cluster is said to survive.

#include "server/status/inspection/fault_tolerance.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/status/inspection/testing/test_survey.h"

namespace rasputin::server {
namespace {

using testing::ElementsAre;

std::vector<uint32_t> LossesOf(const Survey& survey) {
  admin::v1::ListProblemsResponse response;
  DescribeTolerance(survey, &response);
  return {response.tolerance().nodes(), response.tolerance().hosts(), response.tolerance().zones()};
}

TEST(FaultTolerance, CountsTheWorstChoiceAmongWhatStillWorks) {
  Survey survey = SurveyOfHosts("abcde");
  survey.ranges = {{1, 5, {1, 2, 3, 4, 5}, 1}};
  EXPECT_THAT(LossesOf(survey), ElementsAre(2, 2, 0));
  LabelStores(&survey, "zone", "xxyyz");
  EXPECT_THAT(LossesOf(survey), ElementsAre(2, 2, 1));
  LoseContact(&survey, 5);
  EXPECT_THAT(LossesOf(survey), ElementsAre(1, 1, 0));
  LoseContact(&survey, 4);
  LoseContact(&survey, 3);
  EXPECT_THAT(LossesOf(survey), ElementsAre(0, 0, 0));
}

TEST(FaultTolerance, AFullDiskDoesNotCount) {
  Survey survey = SurveyOfHosts("abc");
  survey.ranges = {{1, 3, {1, 2, 3}, 1}};
  survey.stores[2].answer.mutable_health()->mutable_store()->set_disk_full(true);
  EXPECT_THAT(LossesOf(survey), ElementsAre(0, 0, 0));
}

TEST(FaultTolerance, OneAddressIsOneHostUnlessALabelSaysOtherwise) {
  Survey survey = SurveyOfHosts("aaa");
  survey.ranges = {{1, 3, {1, 2, 3}, 1}};
  LabelStores(&survey, "zone", "xyz");
  EXPECT_THAT(LossesOf(survey), ElementsAre(1, 0, 1));
  LabelStores(&survey, "host", "klm");
  EXPECT_THAT(LossesOf(survey), ElementsAre(1, 1, 1));
}

TEST(FaultTolerance, NoCollectionSurvivesMoreThanTheMetaRange) {
  Survey survey = SurveyOfHosts("abcde");
  survey.ranges = {
      {1, 3, {1, 2, 3}, 1}, {2, 5, {1, 2, 3, 4, 5}, 2}, {3, 1, {4}, 3}, {4, 1, {4}, 0}};
  admin::v1::ListProblemsResponse response;
  DescribeTolerance(survey, &response);
  EXPECT_EQ(response.tolerance().nodes(), 0u);
  ASSERT_EQ(response.tolerance_groups_size(), 2);
  EXPECT_THAT(response.tolerance_groups(0).collections(), ElementsAre("(id 3)"));
  EXPECT_THAT(response.tolerance_groups(1).collections(), ElementsAre("(meta)", "(id 2)"));
  EXPECT_EQ(response.tolerance_groups(1).tolerance().nodes(), 1u);
}

TEST(FaultTolerance, SiblingsAreLostTogether) {
  Survey survey = SurveyOfHosts("abcda");
  survey.ranges = {{1, 5, {1, 2, 3, 4, 5}, 1}};
  EXPECT_THAT(LossesOf(survey), ElementsAre(2, 1, 0));
  MakeSibling(&survey, 5, 1);
  EXPECT_THAT(LossesOf(survey), ElementsAre(1, 1, 0));
}

}  // namespace
}  // namespace rasputin::server
