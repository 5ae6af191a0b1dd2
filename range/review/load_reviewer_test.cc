// Tests load_reviewer.h without a Store around it.

#include "range/review/load_reviewer.h"

#include <gtest/gtest.h>

#include <chrono>

#include "range/testing/replica_bench.h"

namespace rasputin::range {
namespace {

using type::v1::RangeLoad;

class LoadReviewerTest : public ReplicaBench {
 protected:
  LoadReviewer reviewer{&options, ports.engine, log.get(), &loads, &replicas};
};

TEST_F(LoadReviewerTest, DescribesOnlyRangesThatItLeads) {
  AddLoneLeader();
  AddFollower(Range(6, "m", "z"));
  EXPECT_FALSE(reviewer.DescribeLoad(now, RangeId(6), false).has_value());
  EXPECT_EQ(reviewer.ReviewRanges(now, {}, nullptr).size(), 1u);
  Advance(std::chrono::seconds(30));
  EXPECT_EQ(reviewer.DescribeLoad(now, RangeId(5), false).value().load.age_seconds(), 30u);
}

TEST_F(LoadReviewerTest, ContinuesAReviewWhereItStopped) {
  AddLoneLeader()->state().RecordLoad(now, GetRequest("b"), "", 10);
  AddLeader(Range(6, "m", "z", {1}))->state().RecordLoad(now, GetRequest("p"), "", 10);
  ReviewOptions one;
  one.ranges_max = 1;
  one.quiet_max = 0;
  bool more = false;
  EXPECT_EQ(reviewer.ReviewRanges(now, one, &more).at(0).descriptor.range_id(), 5u);
  EXPECT_TRUE(more);
  EXPECT_EQ(reviewer.ReviewRanges(now, one, &more).at(0).descriptor.range_id(), 6u);
  EXPECT_FALSE(more);
}

TEST_F(LoadReviewerTest, LoadCarriedOverAMergeExpires) {
  RangeLoad before;
  before.set_reads_per_second(100);
  reviewer.CarryLoad(now, AddLoneLeader()->descriptor(), before);
  EXPECT_EQ(reviewer.ListLoads(now, 10).at(0).reads_per_second(), 100);
  Advance(LoadBook::kIdleAfter);
  EXPECT_TRUE(reviewer.ListLoads(now, 10).empty());
}

}  // namespace
}  // namespace rasputin::range
