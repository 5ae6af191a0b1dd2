// What the planner does about one thing that is wrong, as a table of small clusters.

#include "range/placement/planner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "range/placement/text_case.h"

namespace rasputin::range {
namespace {

struct Case {
  const char* name;
  const char* cluster;
  const char* plan;
};

class PlannerTable : public testing::TestWithParam<Case> {};

TEST_P(PlannerTable, PlansExactly) {
  const PlacementSnapshot snapshot = ParseSnapshot(GetParam().cluster);
  EXPECT_EQ(PrintPlan(PlanPlacement(snapshot, PlacementRules())), GetParam().plan);
}

// The first range is the meta range, and the range 9 is the vacant one.
std::string PlanWithSystemRanges(const std::string& cluster) {
  PlacementSnapshot snapshot = ParseSnapshot("store 1\nstore 2\nstore 3\nstore 4\n" + cluster);
  snapshot.ranges.front().collection_id = 1;
  snapshot.ranges.back().follows_meta = snapshot.ranges.back().id.value() == 9;
  return PrintPlan(PlanPlacement(snapshot, PlacementRules()));
}

TEST(SystemRanges, FollowTheHighestFactorAsFarAsThereAreStores) {
  EXPECT_EQ(PlanWithSystemRanges("store 5\ncollection 2 factor=7\nrange 1 1* 2 3 4\n"),
            "add 1 ->5 factor\n");
  EXPECT_EQ(PlanWithSystemRanges("collection 2 factor=7\nrange 1 1* 2 3\n"), "");
  EXPECT_EQ(PlanWithSystemRanges("collection 2 factor=1\nrange 1 1* 2 3\n"), "");
}

TEST(SystemRanges, TheVacantOneFollowsTheMetaRangeDespiteAnUnmetRequirement) {
  EXPECT_EQ(PlanWithSystemRanges("collection 2 factor=1 require=disk:ssd\nrange 1 1* 2 3\n"
                                 "range 7 4*\nrange 9 1 2* 4\n"),
            "replace 9 4->3 align\n");
}

TEST(LowerFactor, RemovesASilentReplicaBeforeALivingOne) {
  for (const std::string silent : {"2", "3", "4", "5"}) {
    std::string cluster;
    for (const std::string store : {"1", "2", "3", "4", "5"}) {
      cluster += "store " + store + (store == silent ? " silent=20\n" : "\n");
    }
    const PlacementSnapshot snapshot = ParseSnapshot(cluster + "range 7 1* 2 3 4 5\n");
    EXPECT_THAT(PrintPlan(PlanPlacement(snapshot, PlacementRules())),
                testing::StartsWith("remove 7 " + silent));
  }
}

// Three nodes have the stores 1 to 3, and as their second ones 4 to 6.
std::string PlanWithSiblings(const std::string& cluster, const std::string& of_store_3 = "") {
  return PrintPlan(PlanPlacement(
      ParseSnapshot("store 1 node=a1\nstore 2 node=b1\nstore 3 node=c1 " + of_store_3 +
                    "\nstore 4 node=a2\nstore 5 node=b2\nstore 6 node=c2\n" + cluster),
      PlacementRules()));
}

TEST(Siblings, TakeOverFromALostStoreOfTheirOwnNodeOnly) {
  EXPECT_EQ(PlanWithSiblings("range 7 1* 2 3\n", "silent=300"), "replace 7 3->6 dead-store\n");
  EXPECT_EQ(PrintPlan(PlanPlacement(
                ParseSnapshot("store 1 node=a1\nstore 2 node=b1\nstore 3 node=c1 silent=300\n"
                              "store 4 node=a2\nrange 7 1* 2 3\n"),
                PlacementRules())),
            "");
}

TEST(Siblings, CountAsOneNodeForTheFactor) {
  EXPECT_EQ(PlanWithSiblings("collection 2 factor=5\nrange 7 1* 2 3\n"), "");
}

TEST(Siblings, ThatShareARangeAreParted) {
  EXPECT_THAT(PlanWithSiblings("range 7 1* 2 5\n"), testing::HasSubstr("spread"));
}

TEST(Siblings, ARangeChangesItsLaneWithoutAPauseAndItsLeaderLast) {
  const std::string other = "range 8 1 2* 3 moved=1\n";
  EXPECT_EQ(PlanWithSiblings(other + "range 7 1* 2 3\n"), "replace 7 2->5 balance\n");
  EXPECT_EQ(PlanWithSiblings(other + "range 7 1* 5 3 moved=1 replica_left=2\n"),
            "replace 7 3->6 balance\n");
  EXPECT_EQ(PlanWithSiblings(other + "range 7 1* 5 6 moved=1 replica_left=3\n"),
            "lease 7 1->5 balance\n");
  EXPECT_EQ(PlanWithSiblings(other + "range 7 1 5* 6 moved=1 replica_left=3\n"),
            "replace 7 1->4 balance\n");
}

TEST(Relief, FollowsACopyAtOnceAndAHandoverAfterAShortPause) {
  const auto plan = [](const std::string& past) {
    return PrintPlan(PlanPlacement(
        ParseSnapshot("store 1 used=1 spare=0\nstore 2 used=0.1 spare=0.9\nstore 3 used=1 spare=0\n"
                      "range 8 1* 2 3 rps=900 moved=1\nrange 7 1* 2 3 rps=900 " +
                      past + "\n"),
        PlacementRules()));
  };
  EXPECT_EQ(plan("moved=1 copied"), "lease 7 1->2 balance\n");
  EXPECT_EQ(plan("moved=14"), "");
  EXPECT_EQ(plan("moved=15"), "lease 7 1->2 balance\n");
}

TEST(Relief, ABusyStoreTakesMoreOnlyIfItLeadsALittleAlready) {
  const auto plan = [](const std::string& of_store_2) {
    return PrintPlan(PlanPlacement(
        ParseSnapshot("store 1 used=1 spare=0\nstore 2 used=1 spare=0\nstore 3 used=1 spare=0\n"
                      "range 6 1* 2 3 rps=900\nrange 7 1* 2 3 rps=900\nrange 8 1* 2 3 rps=900\n" +
                      of_store_2),
        PlacementRules()));
  };
  EXPECT_EQ(plan(""), "");
  EXPECT_EQ(plan("range 9 1 2* 3 rps=900\n"), "lease 6 1->2 balance\n");
}

// All six stores look full. The first row holds ranges 7 and 8 and `more`, and the second range 9.
std::string PlanForTwoBusyRows(const std::string& more) {
  std::string text;
  for (int store = 1; store <= 6; ++store) {
    text += "store " + std::to_string(store) + " used=1 spare=0\n";
  }
  text += "range 7 1* 2 3 rps=1000\nrange 8 1 2* 3 rps=1000\nrange 9 4* 5 6 rps=1000\n" + more;
  return PrintPlan(PlanPlacement(ParseSnapshot(text), PlacementRules()));
}

TEST(Relief, ABusyRowTakesMoreIfItHoldsLessWhateverTheNumberOfItsRanges) {
  EXPECT_THAT(PlanForTwoBusyRows("range 10 1 2 3* rps=400\nrange 11 4 5* 6 rps=300\n"
                                 "range 12 4 5 6* rps=300\n"),
              testing::StartsWith("replace 10 1->4 balance\n"));
}

TEST(Relief, JustAfterACopyOnlyAWideGapCallsForAnother) {
  const std::string copied = "range 11 4 5* 6 rps=600 copied moved=";
  EXPECT_EQ(PlanForTwoBusyRows("range 10 1 2 3* rps=400\n" + copied + "29\n"), "");
  EXPECT_NE(PlanForTwoBusyRows("range 10 1 2 3* rps=400\n" + copied + "30\n"), "");
  EXPECT_NE(PlanForTwoBusyRows("range 10 1 2 3* rps=1400\n" + copied + "29\n"), "");
}

TEST(Relief, ASwingOfTheLoadCopiesNothing) {
  PlacementSnapshot cluster = ParseSnapshot(
      "store 1 used=1 spare=0\nstore 2 used=1 spare=0\nstore 3 used=1 spare=0\n"
      "store 4 used=1 spare=0\nstore 5 used=1 spare=0\nstore 6 used=1 spare=0\n"
      "range 7 1* 2 3 rps=900\nrange 8 1 2* 3 rps=900\nrange 9 1 2 3* rps=900\n"
      "range 10 4* 5 6 rps=200\nrange 11 4 5* 6 rps=200\nrange 12 4 5 6* rps=200\n");
  EXPECT_NE(PrintPlan(PlanPlacement(cluster, PlacementRules())), "");
  for (PlacementRange& range : cluster.ranges) range.lasting = LastingLoad{500, 0};
  EXPECT_EQ(PrintPlan(PlanPlacement(cluster, PlacementRules())), "");
}

constexpr Case kRepairs[] = {
    {"NothingIsWrong", "store 1\nstore 2\nstore 3\nrange 7 1* 2 3\n", ""},
    {"DeadStoreIsReplaced", "store 1\nstore 2\nstore 3 silent=300\nstore 4\nrange 7 1* 2 3\n",
     "replace 7 3->4 dead-store\n"},
    {"SilentStoreIsNotYet", "store 1\nstore 2\nstore 3 silent=299\nstore 4\nrange 7 1* 2 3\n", ""},
    {"UnlistedStoreIsDead", "store 1\nstore 2\nstore 4\nrange 7 1* 2 3\n",
     "replace 7 3->4 dead-store\n"},
    // A store that has just died is not away yet, and gets nothing all the same.
    {"WhoDoesNotAnswerGetsNoReplica",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4 deaf\nstore 5\nrange 7 1* 2 3\n",
     "replace 7 3->5 dead-store\n"},
    {"WhoDoesNotAnswerGetsNoLeadership",
     "store 1 state=draining\nstore 2 deaf\nstore 3\nrange 7 1* 2 3\n", "lease 7 1->3 drain\n"},
    {"NothingIsBegunWithALeaderThatDoesNotAnswer",
     "store 1 deaf\nstore 2\nstore 3 state=decommissioning\nstore 4\nrange 7 1* 2 3\n", ""},
    {"NobodyLeavesWhileAnotherDoesNotAnswer",
     "store 1\nstore 2 deaf\nstore 3\nstore 4\nstore 5\ncollection 2 factor=1\n"
     "range 7 1* 2 3\n",
     "remove 7 2-> factor\n"},
    {"AStoreThatIsBackIsRepairedTo",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4 back=1\nrange 7 1* 2 3\n",
     "replace 7 3->4 dead-store\n"},
    {"DeadStoreWithoutSpareStays", "store 1\nstore 2\nstore 3 silent=300\nrange 7 1* 2 3\n", ""},
    {"NoMajorityIsLeftAlone",
     "store 1\nstore 2 silent=300\nstore 3 silent=300\nstore 4\nstore 5\nrange 7 1 2 3\n", ""},
    {"SilentIsNotAliveEither",
     "store 1\nstore 2 silent=20\nstore 3 silent=300\nstore 4\nrange 7 1* 2 3\n", ""},
    {"ASuspectIsNoTarget",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4 silent=20\nrange 7 1* 2 3", ""},
    {"AFullStoreIsNoTarget", "store 1\nstore 2\nstore 3 silent=300\nstore 4 free=4\nrange 7 1* 2 3",
     ""},
    {"ALargeTightDiskIsRepairedTo",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4 free=1 gib=500\nrange 7 1* 2 3 mib=1024\n",
     "replace 7 3->4 dead-store\n"},
    {"ARepairLeavesRoomOnATightDisk",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4 free=1 gib=500\nrange 7 1* 2 3 mib=1025\n", ""},
    {"PlannedCopiesTakeRoom",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4 free=1 gib=500\nrange 7 1* 2 3 mib=1024\n"
     "range 8 1 2* 3 mib=1024\n",
     "replace 7 3->4 dead-store\n"},
    {"CopiesUnderWayTakeRoom",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4 free=1 gib=500\nrange 7 1* 2 3 mib=1024\n"
     "range 8 1 2* 3 mib=1024\nmoving replace 7 3 4\n",
     ""},
    {"AFinishedCopyTakesNoMoreRoom",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4 free=1 gib=500\n"
     "range 7 1* 2 3 learner=4 mib=2048\n",
     "replace 7 3->4 dead-store\n"},
    {"DecommissionUsesATightDisk",
     "store 1\nstore 2\nstore 3 state=decommissioning\nstore 4 free=4 gib=500\nrange 7 1* 2 3\n",
     "replace 7 3->4 decommission\n"},
    {"ATightDiskIsTheLastResort",
     "store 1 zone=a\nstore 2 zone=b\nstore 3 zone=c silent=300\nstore 4 zone=c free=4 gib=500\n"
     "store 5 zone=a\nrange 7 1* 2 3\n",
     "replace 7 3->5 dead-store\n"},
    {"TightDisksCountForTheFactor",
     "store 1\nstore 2 free=4 gib=500\nstore 3 free=4 gib=500\nrange 7 1*\n", "add 7 ->2 factor\n"},
    {"ATightDiskGetsNothingForSpread",
     "store 1 zone=a\nstore 2 zone=b\nstore 3 zone=b\nstore 4 zone=c free=4 gib=500\n"
     "range 7 1* 2 3\n",
     ""},
    {"ATightDiskGetsNothingForBalance",
     "store 1\nstore 2\nstore 3\nstore 4 free=4 gib=500\nrange 7 1* 2 3\nrange 8 1 2* 3\n"
     "range 9 1 2 3*\n",
     ""},
    {"ATightDiskGetsNothingForAMerge",
     "store 1\nstore 2\nstore 3 free=4 gib=500\nstore 4\nrange 7 1* 2 3\nrange 8 1 2* 4\n"
     "pair 7 8\n",
     ""},
    {"JointOrMergingIsLeftAlone",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4\nrange 7 1* 2 3 blocked\n", ""},
    {"ACopyBegunIsFinished",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4\nstore 5\nrange 7 1* 2 3 learner=5\n",
     "replace 7 3->5 dead-store\n"},
    {"TooManyAndOneDeadIsRemoved",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4\nstore 5\nrange 7 1* 2 3 4\n",
     "remove 7 3-> dead-store\n"},
    {"UnderWayIsNotBegunAgain",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4\nrange 7 1* 2 3\nmoving replace 7 3 4\n", ""},
    {"RequiredLabel",
     "store 1 disk=ssd\nstore 2 disk=ssd\nstore 3\nstore 4\nstore 5 disk=ssd\n"
     "collection 2 require=disk:ssd\nrange 7 1* 2 3\n",
     "replace 7 3->5 constraint\n"},
    {"RequiredLabelWithoutStore",
     "store 1 disk=ssd\nstore 2 disk=ssd\nstore 3\nstore 4\n"
     "collection 2 require=disk:ssd\nrange 7 1* 2 3\n",
     ""},
    {"TheLeaderGoesFirst",
     "store 1\nstore 2 disk=ssd\nstore 3 disk=ssd\nstore 4 disk=ssd\n"
     "collection 2 require=disk:ssd\nrange 7 1* 2 3\n",
     "lease 7 1->2 constraint\n"},
    {"DrainTakesTheLeadershipOnly",
     "store 1 state=draining\nstore 2\nstore 3\nrange 7 1* 2 3\nrange 8 1 2* 3\n",
     "lease 7 1->3 drain\n"},
    {"DrainingIsNoTarget",
     "store 1\nstore 2\nstore 3 silent=300\nstore 4 state=draining\nrange 7 1* 2 3\n", ""},
    {"LeaderOfADrainedPairOfThree",
     "store 1 state=draining\nstore 2 state=draining\nstore 3\nrange 7 1* 2 3\n",
     "lease 7 1->3 drain\n"},
    {"DecommissionTakesTheReplica",
     "store 1\nstore 2\nstore 3 state=decommissioning\nstore 4\nrange 7 1* 2 3\n",
     "replace 7 3->4 decommission\n"},
    {"DecommissionTakesTheLeadershipFirst",
     "store 1\nstore 2\nstore 3 state=decommissioning\nstore 4\nrange 7 1 2 3*\n",
     "lease 7 3->1 drain\n"},
    {"DecommissionWithoutSpareStays",
     "store 1\nstore 2\nstore 3 state=decommissioning\nrange 7 1* 2 3\n", ""},
    {"DecommissionWaitsForWhoLags",
     "store 1\nstore 2\nstore 3 state=decommissioning\nstore 4\nrange 7 1* 2 3 lagging=2\n", ""},
    {"WithoutALeaderThatAnswersNothingIsBegun",
     "store 1 silent=20\nstore 2\nstore 3 state=decommissioning\nstore 4\nrange 7 1* 2 3\n", ""},
    {"WhoLagsItselfMayLeave",
     "store 1\nstore 2\nstore 3 state=decommissioning\nstore 4\nrange 7 1* 2 3 lagging=3\n",
     "replace 7 3->4 decommission\n"},
    {"ALearnerThatLagsHoldsNobodyBack",
     "store 1\nstore 2\nstore 3 state=decommissioning\nstore 4\nstore 5\n"
     "range 7 1* 2 3 learner=5 lagging=5\n",
     "replace 7 3->5 decommission\n"},
    {"OfTooManyTheOneThatLagsGoes",
     "store 1\nstore 2\nstore 3\nstore 4\nrange 7 1* 2 3 4 lagging=3\n", "remove 7 3-> factor\n"},
    {"WhoLagsGetsNoLeadership",
     "store 1 state=draining\nstore 2\nstore 3\nrange 7 1* 2 3 lagging=2\n",
     "lease 7 1->3 drain\n"},
    {"DecommissionWaitsForWhoLagsButNotForALeftOver",
     "store 1\nstore 2\nstore 3 state=decommissioning\nstore 4\nstore 5 silent=300\n"
     "range 7 1* 2 3 learner=5 learner_for=60 lagging=2\n",
     "remove 7 5-> leftover\n"},
    {"DecommissionWithoutSpareKeepsNoLeftOver",
     "store 1\nstore 2\nstore 3 state=decommissioning\nstore 4 state=draining\n"
     "range 7 1* 2 3 learner=4 learner_for=60\n",
     "remove 7 4-> leftover\n"},
    {"DrainsThoughADeadStoreCannotBeReplaced",
     "store 1 state=draining\nstore 2\nstore 3 silent=300\nrange 7 1* 2 3\n",
     "lease 7 1->2 drain\n"},
    {"ADeadStoreIsReplacedBeforeAnythingDrains",
     "store 1 state=draining\nstore 2\nstore 3 silent=300\nstore 4\nrange 7 1* 2 3\n",
     "replace 7 3->4 dead-store\n"},
    {"TheOnlyReplicaMovesWithItsLeadership",
     "store 1 state=decommissioning\nstore 2\ncollection 2 factor=1\nrange 7 1*\n",
     "replace 7 1->2 decommission\n"},
    {"EmptyAndDecommissionedIsRetired",
     "store 1\nstore 2\nstore 3\nstore 4 state=decommissioning\nrange 7 1* 2 3\n", "retire 4\n"},
    {"OneOnItsWayToItKeepsItListed",
     "store 1\nstore 2\nstore 3\nstore 4 state=decommissioning\nrange 7 1* 2 3\n"
     "moving replace 7 3 4\n",
     ""},
};

INSTANTIATE_TEST_SUITE_P(Repairs, PlannerTable, testing::ValuesIn(kRepairs),
                         [](const auto& info) { return info.param.name; });

constexpr Case kChoices[] = {
    {"FactorRaised",
     "store 1\nstore 2\nstore 3\nstore 4\nstore 5\ncollection 2 factor=5\nrange 7 1* 2 3\n",
     "add 7 ->4 factor\n"},
    {"NoEvenNumberOfVoters",
     "store 1\nstore 2\nstore 3\nstore 4\ncollection 2 factor=5\nrange 7 1* 2 3\n", ""},
    {"OneOfTwoStores", "store 1\nstore 2\nrange 7 1*\n", ""},
    {"OneOfThreeStores", "store 1\nstore 2\nstore 3\nrange 7 1*\n", "add 7 ->2 factor\n"},
    {"FactorLowered", "store 1\nstore 2\nstore 3\ncollection 2 factor=1\nrange 7 1* 2 3\n",
     "remove 7 2-> factor\n"},
    {"FactorLoweredWhereTheyAreClose",
     "store 1 zone=a\nstore 2 zone=b\nstore 3 zone=b\nstore 4 zone=c\nrange 7 1* 2 3 4\n",
     "remove 7 2-> factor\n"},
    {"SpreadOverZones",
     "store 1 zone=a\nstore 2 zone=a\nstore 3 zone=b\nstore 4 zone=c\nrange 7 1* 2 3\n",
     "replace 7 2->4 spread\n"},
    {"SpreadOverRacksOfOneZone",
     "store 1 zone=a rack=1\nstore 2 zone=a rack=1\nstore 3 zone=a rack=2\n"
     "store 4 zone=a rack=3\nrange 7 1* 2 3\n",
     "replace 7 2->4 spread\n"},
    {"SpreadWaitsAfterAMove",
     "store 1 zone=a\nstore 2 zone=a\nstore 3 zone=b\nstore 4 zone=c\nrange 7 1* 2 3 moved=59\n",
     ""},
    {"ADeadStoreIsReplacedInItsZone",
     "store 1 zone=a\nstore 2 zone=b\nstore 3 zone=c silent=300\nstore 4 zone=a\n"
     "store 5 zone=c\nrange 7 1* 2 3\n",
     "replace 7 3->5 dead-store\n"},
    {"LeftoverLearner",
     "store 1\nstore 2\nstore 3\nstore 4\nrange 7 1* 2 3 learner=4 learner_for=60\n",
     "remove 7 4-> leftover\n"},
    {"LearnerOnALeavingStore",
     "store 1\nstore 2\nstore 3\nstore 4 state=decommissioning\nrange 7 1* 2 3 learner=4\n",
     "remove 7 4-> leftover\n"},
    {"YoungLearner",
     "store 1\nstore 2\nstore 3\nstore 4\nrange 7 1* 2 3 learner=4 learner_for=59\n", ""},
    {"LeftoverLearnerOfALargeRange",
     "store 1\nstore 2\nstore 3\nstore 4\nrange 7 1* 2 3 mib=1024 learner=4 learner_for=60\n",
     "remove 7 4-> leftover\n"},
    {"LeadersByNumber",
     "store 1\nstore 2\nstore 3\nrange 7 1* 2 3\nrange 8 1* 2 3\nrange 9 1* 2 3\n",
     "lease 7 1->2 balance\nlease 8 1->3 balance\n"},
    {"LeadersByLoadBeforeNumber",
     "store 1\nstore 2\nstore 3\nrange 7 1* 2 3 rps=1000\nrange 8 1* 2 3 rps=900\n"
     "range 9 1 2* 3 rps=1\n",
     "lease 7 1->3 balance\n"},
    {"OneHotRangeCannotBeHalved",
     "store 1\nstore 2\nstore 3\nrange 7 1* 2 3 rps=9000\nrange 8 1 2* 3 rps=1\n"
     "range 9 1 2 3* rps=1\n",
     ""},
    {"LeadersRestAfterAMove",
     "store 1\nstore 2\nstore 3\nrange 7 1* 2 3 moved=5\nrange 8 1* 2 3 moved=5\n"
     "range 9 1* 2 3 moved=5\n",
     ""},
    {"NoLeadershipForAStoreThatHasJustDied",
     "store 1\nstore 2\nstore 3 deaf\nrange 7 1* 2 3\nrange 8 1* 2 3\nrange 9 1 2* 3\n", ""},
    {"NoLeadershipForAStoreThatIsJustBack",
     "store 1\nstore 2\nstore 3 back=14\nrange 7 1* 2 3\nrange 8 1* 2 3\nrange 9 1 2* 3\n", ""},
    {"ButForOneThatStays",
     "store 1\nstore 2\nstore 3 back=15\nrange 7 1* 2 3\nrange 8 1* 2 3\nrange 9 1 2* 3\n",
     "lease 7 1->3 balance\n"},
    {"ALeadershipDoesNotGoBack",
     "store 1\nstore 2\nstore 3\nrange 7 1* 2 3 leadership_left=3\n"
     "range 8 1* 2 3 leadership_left=3\nrange 9 1 2* 3\n",
     ""},
    {"AnotherOneGoesInItsPlace",
     "store 1\nstore 2\nstore 3\nrange 7 1* 2 3 leadership_left=3\nrange 8 1* 2 3\n"
     "range 9 1 2* 3\n",
     "lease 8 1->3 balance\n"},
    {"ALeadershipGoesBackForAnotherReason",
     "store 1 state=draining\nstore 2 deaf\nstore 3\nrange 7 1* 2 3 leadership_left=3\n",
     "lease 7 1->3 drain\n"},
    {"TheMetaRangeIsNotMovedForBalance",
     "store 1\nstore 2\nrange 1 1* 2\nrange 7 1* 2\nrange 8 1* 2\n", "lease 7 1->2 balance\n"},
    {"AReplicaDoesNotGoBack",
     "store 1 node=a1\nstore 2 node=a2\ncollection 2 factor=1\n"
     "range 5 1* replica_left=2\n"
     "range 6 1* replica_left=2\nrange 7 1*\nrange 8 1* replica_left=2\n",
     "replace 7 1->2 balance\n"},
    {"ReplicasByNumber",
     "store 1\nstore 2\nstore 3\nstore 4\nrange 5 1* 2 3\nrange 6 1 2* 3\nrange 7 1 2 3*\n"
     "range 8 1* 2 3\n",
     "replace 5 2->4 balance\nreplace 6 1->4 balance\n"},
    {"ReplicasByBytes",
     "store 1 node=a1\nstore 2 node=a2\ncollection 2 factor=1\n"
     "range 5 1* mib=900\nrange 6 1* mib=400\n"
     "range 7 2* mib=10\nrange 8 2* mib=10\n",
     "replace 6 1->2 balance\nreplace 7 2->1 balance\n"},
    {"ReplicasByLoad",
     "store 1 node=a1\nstore 2 node=a2\ncollection 2 factor=1\n"
     "range 5 1* rps=900\nrange 6 1* rps=400\n"
     "range 7 2* rps=10\nrange 8 2* rps=10\n",
     "replace 6 1->2 balance\nreplace 7 2->1 balance\n"},
    {"NoBalanceWhileSomethingIsBroken",
     "store 1\nstore 2\nstore 3\nstore 4\nstore 5 silent=300\nrange 5 1* 2 3\nrange 6 1 2* 3\n"
     "range 7 1 2 3*\nrange 8 1* 2 3\nrange 9 1 2* 5\n",
     "replace 9 5->4 dead-store\n"},
};

INSTANTIATE_TEST_SUITE_P(Choices, PlannerTable, testing::ValuesIn(kChoices),
                         [](const auto& info) { return info.param.name; });

// Range 8 is to be absorbed by range 7.
constexpr Case kPairs[] = {
    {"TheRightRangeGoesToTheLeftOnesStores",
     "store 1\nstore 2\nstore 3\nstore 4\nstore 5\nrange 7 1* 2 3\nrange 8 3* 4 5\npair 7 8\n",
     "replace 8 4->1 align\n"},
    {"ItsLeaderGoesLastAndHandsOverFirst",
     "store 1\nstore 2\nstore 3\nstore 4\nrange 7 1* 2 3\nrange 8 1 2 4*\npair 7 8\n",
     "lease 8 4->2 align\n"},
    {"ItsHandoverWaitsForRepairs",
     "store 1\nstore 2\nstore 3\nstore 4\nstore 5 silent=300\nrange 7 1* 2 3\nrange 8 1 2 4*\n"
     "range 9 1* 2 5\npair 7 8\n",
     "replace 9 5->3 dead-store\n"},
    {"TheOnlyReplicaMovesWithItsLeadership",
     "store 1\nstore 2\ncollection 2 factor=1\nrange 7 1*\nrange 8 2*\npair 7 8\n",
     "replace 8 2->1 align\n"},
    {"OnTheSameStoresNothingIsMoved",
     "store 1\nstore 2\nstore 3\nrange 7 1* 2 3\nrange 8 1* 2 3\npair 7 8\n", ""},
    {"BalanceTakesOthers",
     "store 1\nstore 2\nstore 3\nrange 7 1* 2 3\nrange 8 1* 2 3\nrange 9 1* 2 3\npair 7 8\n",
     "lease 9 1->2 balance\n"},
    {"RepairsGoFirst",
     "store 1\nstore 2\nstore 3\nstore 4\nstore 5\nstore 6 silent=300\nrange 7 1* 2 3\n"
     "range 8 1 2* 4\nrange 9 3* 4 6\npair 7 8\n",
     "replace 9 6->5 dead-store\n"},
    {"ARepairOfTheRightRangeTakesItToTheLeftOnesStores",
     "store 1\nstore 2\nstore 3\nstore 4\nstore 5 silent=300\nrange 7 1* 2 3\n"
     "range 8 1 2* 5\npair 7 8\n",
     "replace 8 5->3 dead-store\n"},
    {"NotOntoAFullStore",
     "store 1\nstore 2\nstore 3 free=3\nstore 4\nrange 7 1* 2 3\nrange 8 1 2* 4\npair 7 8\n", ""},
    {"NotWhileTheLeftRangeIsMoved",
     "store 1\nstore 2\nstore 3\nstore 4\nstore 5\nrange 7 1* 2 3\nrange 8 1 2* 4\npair 7 8\n"
     "moving replace 7 3 5\n",
     ""},
    {"NotWhileAMemberLags",
     "store 1\nstore 2\nstore 3\nstore 4\nrange 7 1* 2 3\nrange 8 1 2* 4 lagging=2\npair 7 8\n",
     ""},
    {"WithoutAPauseBetweenTheSteps",
     "store 1\nstore 2\nstore 3\nstore 4\nrange 7 1* 2 3\nrange 8 1 2* 4 moved=1\npair 7 8\n",
     "replace 8 4->3 align\n"},
    {"ARangeTakesPartInOnePair",
     "store 1\nstore 2\nstore 3\nstore 4\nrange 7 1* 2 3\nrange 8 1 2* 4\nrange 9 1 3* 4\n"
     "pair 7 8\npair 8 9\n",
     "replace 8 4->3 align\n"},
    {"APairThatIsGoneIsNone", "store 1\nstore 2\nstore 3\nrange 7 1* 2 3\npair 7 8\npair 6 7\n",
     ""},
};

INSTANTIATE_TEST_SUITE_P(Pairs, PlannerTable, testing::ValuesIn(kPairs),
                         [](const auto& info) { return info.param.name; });

std::string ManyRanges(int count, const std::string& members) {
  std::string text;
  for (int i = 0; i < count; ++i) text += "range " + std::to_string(100 + i) + " " + members + "\n";
  return text;
}

size_t CountStarted(const PlacementPlan& plan) {
  return static_cast<size_t>(std::count_if(plan.moves.begin(), plan.moves.end(),
                                           [](const auto& one) { return one.start; }));
}

TEST(PlacementPlanner, BeginsAsManyMovesAsOneStoreMayTake) {
  const PlacementPlan plan = PlanPlacement(
      ParseSnapshot("store 1\nstore 2\nstore 3 silent=300\nstore 4\n" + ManyRanges(500, "1* 2 3")),
      PlacementRules());
  EXPECT_EQ(plan.moves.size(), kMovesListedMax + 0);
  EXPECT_EQ(plan.moves_unlisted, 400u);
  EXPECT_EQ(plan.ranges_short, 500u);
  const size_t replaced =
      static_cast<size_t>(std::count_if(plan.moves.begin(), plan.moves.end(), [](const auto& one) {
        return one.start && one.kind == MoveKind::kReplace;
      }));
  EXPECT_EQ(replaced, 2u);
}

TEST(PlacementPlanner, BeginsAsManyMovesAsTheClusterMayMake) {
  std::string cluster;
  for (int i = 1; i <= 20; ++i) cluster += "store " + std::to_string(i) + "\n";
  const PlacementPlan plan =
      PlanPlacement(ParseSnapshot(cluster + "store 21 silent=300\n" + ManyRanges(50, "1 2 21")),
                    PlacementRules());
  EXPECT_EQ(CountStarted(plan), 8u);
}

TEST(PlacementPlanner, HandsOverAsManyLeadershipsAsItMay) {
  const PlacementPlan plan = PlanPlacement(
      ParseSnapshot("store 1 state=draining\nstore 2\nstore 3\n" + ManyRanges(50, "1* 2 3")),
      PlacementRules());
  EXPECT_EQ(plan.moves.size(), 50u);
  EXPECT_EQ(CountStarted(plan), 16u);
}

TEST(PlacementPlanner, SaysWhoWaitsForWhatLags) {
  const PlacementPlan plan =
      PlanPlacement(ParseSnapshot("store 1\nstore 2\nstore 3 state=decommissioning\nstore 4\n"
                                  "range 7 1* 2 3 lagging=2\nrange 8 1* 2 3\n"),
                    PlacementRules());
  ASSERT_EQ(plan.obstacles.size(), 1u);
  EXPECT_NE(plan.obstacles[0].find("1 range (one is 7) should leave a store, and wait"),
            std::string::npos);
}

TEST(PlacementPlanner, SaysWhatStandsInTheWay) {
  const PlacementPlan plan =
      PlanPlacement(ParseSnapshot("store 1\nstore 2 silent=300\nstore 3\nstore 9 free=1\n"
                                  "range 7 1* 2 3\nrange 8 2 4 1\n"),
                    PlacementRules());
  ASSERT_EQ(plan.obstacles.size(), 4u);
  EXPECT_NE(plan.obstacles[0].find("1 range (one is 8) has no majority"), std::string::npos);
  EXPECT_NE(plan.obstacles[1].find("1 range (one is 7) should leave a store"), std::string::npos);
  EXPECT_NE(plan.obstacles[2].find("store 9 gets no replicas"), std::string::npos);
  EXPECT_NE(plan.obstacles[3].find("1 store does not answer"), std::string::npos);
}

TEST(PlacementPlanner, SaysWhatATightDiskStillGets) {
  const PlacementPlan plan = PlanPlacement(
      ParseSnapshot("store 1\nstore 2\nstore 3 free=4 gib=500\nrange 7 1* 2 3\n"), {});
  ASSERT_EQ(plan.obstacles.size(), 1u);
  EXPECT_NE(plan.obstacles[0].find("store 3 gets replicas only for repairs that leave 4 GiB free"),
            std::string::npos);
}

TEST(PlacementPlanner, GivesReasonsWithFigures) {
  const PlacementPlan plan = PlanPlacement(
      ParseSnapshot("store 1\nstore 2\nstore 3 silent=312\nstore 4\nrange 7 1* 2 3 mib=64\n"),
      PlacementRules());
  ASSERT_EQ(plan.moves.size(), 1u);
  EXPECT_EQ(plan.moves[0].reason,
            "store 3 has not answered for 312 s; store 4 holds 0 replicas, 0 B");
}

TEST(PlacementPlanner, SaysForWhichMergeARangeIsMoved) {
  const PlacementPlan plan = PlanPlacement(
      ParseSnapshot(
          "store 1\nstore 2\nstore 3\nstore 4\nrange 7 1* 2 3\nrange 8 1 2* 4\npair 7 8\n"),
      PlacementRules());
  ASSERT_EQ(plan.moves.size(), 1u);
  EXPECT_EQ(
      plan.moves[0].reason,
      "it is to be merged with range 7, which other stores hold: both are small; store 3 holds "
      "1 replica, 0 B");
}

TEST(PlacementPlanner, AlignsAFewPairsAtATime) {
  std::string cluster;
  for (int i = 1; i <= 40; ++i) cluster += "store " + std::to_string(i) + "\n";
  for (int i = 0; i < 10; ++i) {
    const int first = 4 * i + 1;
    for (const int range : {0, 1}) {
      cluster += "range " + std::to_string(100 + 2 * i + range);
      for (const int store : {first, first + 1}) cluster += " " + std::to_string(store);
      cluster += "* " + std::to_string(first + 2 + range) + "\n";
    }
    cluster += "pair " + std::to_string(100 + 2 * i) + " " + std::to_string(101 + 2 * i) + "\n";
  }
  PlacementRules rules;
  rules.pairs_max = 3;
  const PlacementPlan plan = PlanPlacement(ParseSnapshot(cluster), rules);
  EXPECT_EQ(std::count_if(plan.moves.begin(), plan.moves.end(),
                          [](const auto& one) { return one.cause == MoveCause::kAlign; }),
            3);
}

// Wishes may be many and out of date; what each costs must not grow with the number of ranges.
TEST(PlacementPlanner, PairsOfManyRangesCostLittle) {
  constexpr uint64_t kCount = 20'000;
  PlacementSnapshot cluster = ParseSnapshot("store 1\nstore 2\nstore 3\n");
  for (uint64_t id = 1; id <= kCount; ++id) {
    PlacementRange range;
    range.id = consensus::RangeId(id);
    for (uint64_t store = 1; store <= 3; ++store) {
      PlacementMember member;
      member.store = consensus::StoreId(store);
      range.members.push_back(member);
    }
    range.leader = consensus::StoreId(1 + id % 3);
    cluster.ranges.push_back(range);
  }
  const auto duration = [&cluster] {
    const auto begin = std::chrono::steady_clock::now();
    PlanPlacement(cluster, PlacementRules());
    return std::chrono::steady_clock::now() - begin;
  };
  const auto without = duration();
  for (uint64_t i = 0; i < 2 * kCount; ++i) {
    cluster.pairs.push_back({consensus::RangeId(kCount), consensus::RangeId(kCount + 1 + i), ""});
  }
  EXPECT_LE(duration(), 5 * without + std::chrono::milliseconds(200));
}

// Store 1 leads two ranges, which store 2 holds as well.
std::string PlanOfTwo(const std::string& first, const std::string& second, const std::string& load,
                      const PlacementRules& rules = {}) {
  return PrintPlan(PlanPlacement(
      ParseSnapshot("store 1 " + first + "\nstore 2 " + second +
                    "\nstore 3 back=1\nrange 7 1* 2 3 " + load + "\nrange 8 1* 2 3 " + load),
      rules));
}

TEST(Relief, LoadMovesOnlyFromALimitToRoom) {
  EXPECT_EQ(PlanOfTwo("used=1", "used=0 spare=1", "rps=900"), "lease 7 1->2 balance\n");
  EXPECT_EQ(PlanOfTwo("used=1 spare=1", "used=0 spare=2", "rps=900"), "");
  EXPECT_EQ(PlanOfTwo("used=1", "used=0.8 spare=0.2", "rps=900"), "");
  EXPECT_EQ(PlanOfTwo("used=1", "", "rps=900"), "") << "an older version reports no room";
  EXPECT_EQ(PlanOfTwo("used=1", "used=0 spare=8", "rps=900"),
            "lease 7 1->2 balance\nlease 8 1->2 balance\n");
}

TEST(Relief, ALoadThresholdSpreadsLoadThatIsFarFromTheLimit) {
  PlacementRules rules;
  rules.spreads_load = true;
  EXPECT_EQ(PlanOfTwo("used=1 spare=1", "used=0 spare=2", "rps=900", rules),
            "lease 7 1->2 balance\n");
}

TEST(Relief, AStoreInUseKeepsItsLeadershipsFromOthersOnItsMachine) {
  EXPECT_EQ(PlanOfTwo("used=0 machine=1 rps=900", "used=0 machine=1", ""), "");
  EXPECT_EQ(PlanOfTwo("used=0 machine=1 rps=900", "used=0 machine=2", ""),
            "lease 7 1->2 balance\n");
  EXPECT_EQ(PlanOfTwo("used=0 machine=1", "used=0 machine=1", ""), "lease 7 1->2 balance\n");
}

TEST(Balance, TakesNoOnlyReplicaToAnotherNode) {
  const auto plan = [](const std::string& cluster) {
    return PrintPlan(PlanPlacement(
        ParseSnapshot(cluster + "range 5 1* mib=900\nrange 6 1* rps=900\nrange 7 1*\nrange 8 1*\n"),
        PlacementRules()));
  };
  EXPECT_EQ(plan("store 1\nstore 2\n"), "");
  EXPECT_EQ(plan("store 1\nstore 2\nstore 3\ncollection 2 factor=1\n"), "");
  EXPECT_EQ(plan("store 1 used=1\nstore 2 used=0 spare=8\ncollection 2 factor=1\n"), "");
  EXPECT_THAT(plan("store 1 node=a1\nstore 2 node=b1\nstore 3 node=a2\nstore 4 node=b2\n"),
              testing::MatchesRegex("(replace . 1->3 balance( later)?\n)+"));
  EXPECT_THAT(plan("store 1\nstore 2\nstore 3\n"), testing::StartsWith("add 5"));
  EXPECT_THAT(plan("store 1 state=decommissioning\nstore 2\n"),
              testing::StartsWith("replace 5 1->2 decommission"));
  EXPECT_THAT(plan("store 1\nstore 2 zone=b\ncollection 2 require=zone:b\n"),
              testing::StartsWith("replace 5 1->2 constraint"));
}

TEST(Balance, CopiesAKeyspaceOnlyIfNoOtherRangeWillDo) {
  PlacementSnapshot snapshot = ParseSnapshot(
      "store 1 node=a1\nstore 2 node=a2\ncollection 2 factor=1\n"
      "range 5 1*\nrange 6 1*\nrange 7 1*\nrange 8 1*\n");
  const auto first_moved = [&snapshot] {
    return PlanPlacement(snapshot, PlacementRules()).moves.at(0).range;
  };
  for (PlacementRange& range : snapshot.ranges) range.is_never_split = true;
  EXPECT_TRUE(first_moved().IsSet());
  for (PlacementRange& range : snapshot.ranges) {
    range.is_never_split = false;
    EXPECT_EQ(first_moved(), range.id);
    range.is_never_split = true;
  }
}

}  // namespace
}  // namespace rasputin::range
