// Which stores may go, by what a survey shows.

#include "server/status/inspection/stop_check.h"

#include <cstdint>
#include <functional>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "range/types/descriptor.h"
#include "server/status/inspection/outages.h"
#include "server/status/inspection/testing/test_survey.h"

namespace rasputin::server {
namespace {

using testing::ElementsAre;

// Store n leads range n, which holds collection n.
class StopCheckTest : public testing::Test {
 protected:
  StopCheckTest() {
    for (uint64_t id = 1; id <= 3; ++id) {
      range::RangeDescriptor* range = At(id)->add_led_ranges();
      range->set_range_id(id);
      range->set_start_key(range::CollectionPrefix(id));
      if (id < 3) range->set_end_key(range::CollectionPrefix(id + 1));
      for (uint64_t store = 1; store <= 3; ++store) {
        type::v1::ReplicaDescriptor* member = range->add_replicas();
        member->set_store_id(store);
        member->set_replica_id(store);
        if (store != id) At(id)->add_supporting_store_ids(store);
      }
    }
  }
  inspection::v1::StoreHealth* At(uint64_t id) { return HealthAt(&survey_, id)->mutable_store(); }

  Survey survey_ = HealthySurvey();
};

TEST_F(StopCheckTest, OneOfThreeMayGoButNotTwo) {
  EXPECT_TRUE(CheckStop(survey_, {1}).may_stop());
  EXPECT_FALSE(CheckStop(survey_, {1, 2}).may_stop());
  EXPECT_TRUE(CheckStop(survey_, {1, 2}).awaited_store_ids().empty());
}

TEST_F(StopCheckTest, TheOnlyLinkBetweenTheOthersMayNotGo) {
  for (const uint64_t store : {2, 3}) {
    At(store)->clear_supporting_store_ids();
    At(store)->add_supporting_store_ids(1);
  }
  EXPECT_FALSE(CheckStop(survey_, {1}).may_stop());
  EXPECT_THAT(CheckStop(survey_, {1}).awaited_store_ids(), ElementsAre(2u, 3u));
  EXPECT_TRUE(CheckStop(survey_, {2}).may_stop());
}

TEST_F(StopCheckTest, AnUnsoundStoreMayGoAndHoldsTheOthersBack) {
  const std::vector<std::function<void()>> faults = {
      [this] { At(3)->set_lacks_values(true); },
      [this] { At(3)->set_disk_full(true); },
      [this] { At(3)->clear_other_range_ids(); },
      [this] { At(3)->add_halted()->set_range_id(2); },
      [this] { HealthAt(&survey_, 3)->add_missing_files("bulk/2/1"); },
      [this] { survey_.stores[2].descriptor.set_state(type::v1::STORE_STATE_DECOMMISSIONING); },
      [this] {
        At(2)->add_lagging_range_ids(2);
        At(2)->add_lagging_store_ids(3);
      }};
  const Survey healthy = survey_;
  for (const auto& fault : faults) {
    survey_ = healthy;
    fault();
    EXPECT_FALSE(CheckStop(survey_, {1}).may_stop());
    EXPECT_THAT(CheckStop(survey_, {1}).awaited_store_ids(), ElementsAre(3u));
    EXPECT_TRUE(CheckStop(survey_, {3}).may_stop());
  }
}

TEST_F(StopCheckTest, KeysWithoutALeaderMeanNoEvenIfTheDirectoryLacksThem) {
  At(2)->clear_led_ranges();
  EXPECT_EQ(CheckStop(survey_, {9}).obstacle(), "no leader answers for some keys");
}

TEST_F(StopCheckTest, AnOrderPassesARangeWithoutALeaderOnlyIfThatLiesElsewhere) {
  survey_.directory = {At(2)->led_ranges(0)};
  At(2)->clear_led_ranges();
  At(2)->clear_led_range_ids();
  EXPECT_FALSE(CheckStop(survey_, {9}).may_stop());
  EXPECT_TRUE(CheckStop(survey_, {9}).keeps_quorums());
  EXPECT_FALSE(CheckStop(survey_, {3}).keeps_quorums());
}

TEST_F(StopCheckTest, OverlappingRangesMeanNoAndAreAProblem) {
  At(2)->mutable_led_ranges(0)->clear_end_key();
  EXPECT_EQ(CheckStop(survey_, {1}).obstacle(), "ranges 2 and 3 overlap");
  Problems problems;
  DescribeOutages(survey_, FindOutages(survey_), &problems);
  EXPECT_THAT(IdsOf(problems), ElementsAre("split-brain"));
}

}  // namespace

}  // namespace rasputin::server
