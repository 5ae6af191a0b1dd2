// Tests what stores keep and slow down for members that catch up.

#include <gtest/gtest.h>

#include "range/testing/copy_runs.h"

namespace rasputin::range {
namespace {

TEST(StoreCopy, ANewLeaderHasTheLogForAReceiver) { EXPECT_EQ(ChangesLeaderAfterACopy(1), ""); }
TEST(StoreCopy, ANewLeaderRepeatsNoCopy) { EXPECT_EQ(ChangesLeaderDuringACopy(1), ""); }
TEST(StoreCopy, ASplitRepeatsNoCopy) { EXPECT_EQ(SplitsDuringACopy(1), ""); }
TEST(StoreCopy, AShortAbsenceNeedsNoSnapshot) { EXPECT_EQ(ReturnsToAKeptLog(1), ""); }
TEST(StoreCopy, TheKeptLogStaysWithinItsBudget) { EXPECT_EQ(OutgrowsTheLogBudget(1), ""); }
TEST(StoreCopy, WritersWaitForAReceiverThatLosesGround) { EXPECT_EQ(OutrunsAReceiver(1), ""); }
TEST(StoreCopy, WritersDoNotWaitForAStuckReceiver) { EXPECT_EQ(LosesAReceiver(1), ""); }
TEST(StoreCopy, ACopyIsReportedUntilItStandsStill) { EXPECT_EQ(ReportsAnAdvancingCopy(1), ""); }
TEST(StoreCopy, ACopyBeginsOnlyOnADiskWithRoom) { EXPECT_EQ(CopiesOntoASmallDisk(1), ""); }
TEST(StoreCopy, ASmallCopyPassesALargeOne) { EXPECT_EQ(CopiesBesideALargeCopy(1), ""); }

}  // namespace
}  // namespace rasputin::range
