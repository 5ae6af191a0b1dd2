// Tests what the planner does differently for ranges whose copies take long.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "range/placement/planner.h"
#include "range/placement/text_case.h"

namespace rasputin::range {
namespace {

using testing::HasSubstr;

std::string PlanOfLarge(const std::string& cluster) {
  return PrintPlan(PlanPlacement(ParseSnapshot("store 1\nstore 2\n" + cluster), {}));
}

TEST(LargeRanges, GoOnlyWhereTheyFit) {
  const std::string stores = "store 3 silent=300\nstore 4 free=10 gib=100\n";
  EXPECT_EQ(PlanOfLarge(stores + "range 7 1* 2 3 mib=6000\n"), "replace 7 3->4 dead-store\n");
  EXPECT_EQ(PlanOfLarge(stores + "range 7 1* 2 3 mib=8000\n"), "");
  EXPECT_EQ(PlanOfLarge(stores + "range 7 1* 2 3 mib=4000\nrange 8 1 2* 3 mib=4000\n"),
            "replace 7 3->4 dead-store\n");
  const PlacementPlan plan =
      PlanPlacement(ParseSnapshot("store 1\nstore 2\n" + stores + "range 7 1* 2 3 mib=8000\n"), {});
  EXPECT_THAT(plan.obstacles.at(0), HasSubstr("free space"));
}

TEST(LargeRanges, MakeNoDiskTightForTheSakeOfBalance) {
  const std::string ranges = "range 7 1* 2 3 mib=6000\nrange 8 1 2* 3 mib=6000\n";
  EXPECT_THAT(PlanOfLarge("store 3\nstore 4 free=12 gib=100\n" + ranges), HasSubstr("->4 balance"));
  EXPECT_EQ(PlanOfLarge("store 3\nstore 4 free=10 gib=100\n" + ranges), "");
  EXPECT_EQ(PlanOfLarge("store 3\nstore 4 free=40 gib=20\n" + ranges), "");
}

TEST(LargeRanges, NeedNoRoomForWhatIsArriving) {
  const std::string cluster =
      "store 3 silent=300\nstore 4 free=8 gib=100\nstore 5\n"
      "range 7 1* 2 3 learner=4 lagging=4 mib=8000";
  EXPECT_EQ(PlanOfLarge(cluster + " advances\n"), "replace 7 3->4 dead-store\n");
  EXPECT_EQ(PlanOfLarge(cluster + "\n"), "replace 7 3->5 dead-store\n");
}

TEST(LargeRanges, LeaveAStoreThatRefusesTheirCopy) {
  EXPECT_EQ(PlanOfLarge("store 3\nstore 4\nrange 7 1* 2 3 lagging=3 refused_by=3\n"),
            "replace 7 3->4 no-room\n");
  EXPECT_EQ(PlanOfLarge("store 3\nstore 4\nrange 7 1* 2 3 refused_by=3\n"), "");
  EXPECT_EQ(PlanOfLarge(
                "store 3\nstore 4 state=decommissioning\nrange 7 1* 4 3 lagging=3 refused_by=3\n"),
            "replace 7 3->2 no-room\n");
  EXPECT_EQ(PlanOfLarge("store 3\nstore 4\nrange 7 1* 2 3 learner=4 refused_by=4\n"),
            "remove 7 4-> leftover\n");
  EXPECT_EQ(
      PlanOfLarge("store 3 silent=300\nstore 4\nstore 5\nrange 7 1* 2 3 learner=4 refused_by=4\n"),
      "replace 7 3->5 dead-store\n");
}

TEST(LargeRanges, LeaveOneSlotToSmallOnes) {
  EXPECT_EQ(PlanOfLarge("store 3 silent=300\nstore 4\nrange 5 1* 2 3 mib=99\n"
                        "range 6 1 2* 3 mib=99\nrange 7 1* 2 3 mib=99\nrange 8 1 2* 3\n"
                        "range 9 1* 2 3\nmoving replace 5 3 4\nmoving replace 6 3 4\n"),
            "replace 7 3->4 dead-store later\nreplace 8 3->4 dead-store\n"
            "replace 9 3->4 dead-store later\n");
}

TEST(LargeRanges, KeepACopyThatNobodyPromotesIfItIsOfUse) {
  const std::string left = "range 7 1* 2 3 learner=4 learner_for=60 mib=999";
  EXPECT_THAT(PlanOfLarge("store 3\nstore 4\nrange 8 1 2* 3 mib=999\n" + left + "\n"),
              testing::ContainsRegex("^replace 7 [23]->4 balance"));
  EXPECT_EQ(PlanOfLarge("store 3 silent=60\nstore 4\n" + left + "\n"), "");
  EXPECT_EQ(PlanOfLarge("store 3 silent=60\nstore 4\n" + left + " lagging=4\n"),
            "remove 7 4-> leftover\n");
}

TEST(LargeRanges, AnAlignmentGoesOnWithTheCopyOfAnEarlierController) {
  EXPECT_EQ(PlanOfLarge("store 3\nstore 4\nrange 7 1* 2 3\nrange 8 1 2* 4 learner=3\npair 7 8\n"),
            "replace 8 4->3 align\n");
}

TEST(LargeRanges, AreNotCopiedWhileTheirLeaderMayCutThem) {
  const auto plan = [](const std::string& seconds) {
    const std::string idle = " used=0.1 spare=0.9\n";
    return PrintPlan(PlanPlacement(
        ParseSnapshot("store 1 used=1 spare=0 near_limit_for=" + seconds + "\nstore 2" + idle +
                      "store 3" + idle + "store 4" + idle + "store 5" + idle + "store 6" + idle +
                      "range 7 1* 2 3 mib=999 rps=900 moved=20 leadership_left=2\n"
                      "range 8 1* 2 3 mib=999 rps=900 moved=20 leadership_left=2\n"),
        {}));
  };
  EXPECT_THAT(plan("39"), testing::Not(HasSubstr("replace")));
  EXPECT_THAT(plan("40"), HasSubstr("replace"));
}

}  // namespace
}  // namespace rasputin::range
