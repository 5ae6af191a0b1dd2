// What a restarted store waits for, and what it does not wait for, in numbers.

#include "server/loop/turn/arrival.h"

#include <functional>
#include <map>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using consensus::StoreId;
using std::chrono::seconds;
using ::testing::HasSubstr;

constexpr uint64_t kRange = 2;
const consensus::Instant kOpened{std::chrono::hours(1)};

type::v1::RangeDescriptor RangeOn(const std::vector<uint64_t>& stores) {
  type::v1::RangeDescriptor range;
  range.set_range_id(kRange);
  for (const uint64_t store : stores) range.add_replicas()->set_store_id(store);
  return range;
}

// Store 3 of three; its leader's answer has store 3 as a member.
class ArrivalTest : public ::testing::Test {
 protected:
  ArrivalTest() {
    view_.peers = {{StoreId(1), true, true, false}, {StoreId(2), true, true, false}};
    applied_[kRange] = 100;
    report_.set_serving(true);
    report_.set_committed_index(100);
    admin::v1::MemberStatus* member = report_.add_members();
    member->set_store_id(3);
    member->set_match_index(100);
    member->set_supported(true);
  }
  bool Look(consensus::Duration after) { return arrival_.Look(kOpened + after); }
  void AddRanges(uint64_t count) {
    for (uint64_t id = kRange; id < kRange + count; ++id) {
      ranges_.push_back(RangeOn({1, 2, 3}));
      ranges_.back().set_range_id(id);
      applied_[id] = 100;
    }
  }

  std::vector<Arrival::Answer> Ask(const Arrival::Ranges& ranges) {
    ++questions_;
    asked_ += ranges.size();
    std::vector<Arrival::Answer> answers;
    for (const auto& range : ranges) {
      answers.push_back({report_, std::nullopt});
      if (applied_.contains(range.range_id())) answers.back().applied = applied_[range.range_id()];
    }
    on_ask_();
    return answers;
  }
  Arrival::Ports Ports() {
    Arrival::Ports ports;
    ports.view = [this] { return view_; };
    ports.list = [this] {
      ++listings_;
      return ranges_;
    };
    ports.ask = [this](const Arrival::Ranges& ranges) { return Ask(ranges); };
    ports.is_in_contact = [this] { return is_in_contact_(); };
    ports.now = [this] { return kOpened + questions_ * answer_time_ + listings_ * listing_time_; };
    return ports;
  }

  int questions_ = 0;
  int listings_ = 0;
  size_t asked_ = 0;
  consensus::Duration answer_time_{};
  consensus::Duration listing_time_{};
  std::function<void()> on_ask_ = [] {};
  std::function<bool()> is_in_contact_ = [] { return true; };
  Arrival::View view_;
  Arrival::Ranges ranges_;
  std::map<uint64_t, uint64_t> applied_;
  admin::v1::DescribeRangeResponse report_;
  Arrival arrival_{StoreId(3), kOpened, Ports()};
};

TEST_F(ArrivalTest, AClusterOfOneHasArrivedAtOnce) {
  EXPECT_THAT(arrival_.Text(), HasSubstr("a moment ago"));
  view_ = {};
  EXPECT_TRUE(Look(seconds(0)));
  EXPECT_EQ(arrival_.Text(), "");
}

TEST_F(ArrivalTest, WaitsWithoutALimitWhileItsPredecessorHoldsReplicas) {
  view_.predecessor = 2;
  EXPECT_FALSE(Look(2 * Arrival::kWaitMax));
  EXPECT_THAT(arrival_.Text(), HasSubstr("store replace 2 3"));
}

TEST_F(ArrivalTest, WaitsForTheDirectoryOnlyWhileThatHasAMajority) {
  view_.unread_directory = RangeOn({1, 2, 3});
  EXPECT_FALSE(Look(seconds(1)));
  view_.peers = {{StoreId(1), false, false, true}, {StoreId(2), false, false, true}};
  EXPECT_TRUE(Look(seconds(2)));
}

TEST_F(ArrivalTest, WaitsForMissingValuesAsLongAsTheirRepairAdvances) {
  view_.lacks_values = true;
  view_.damaged_values_found = 1;
  EXPECT_FALSE(Look(Arrival::kWaitMax));
  EXPECT_TRUE(Look(2 * Arrival::kWaitMax));
}

TEST_F(ArrivalTest, WaitsForEachStoreThatItReachesToReachIt) {
  view_.peers[1].reaches_us = false;
  EXPECT_FALSE(Look(seconds(1)));
  EXPECT_THAT(arrival_.Text(), HasSubstr("by the stores 2"));
  EXPECT_FALSE(Look(seconds(500))) << "it is there, so it is only a matter of time";
  view_.peers[1].reaches_us = true;
  EXPECT_TRUE(Look(seconds(501)));
}

TEST_F(ArrivalTest, ASilentStoreIsNotWaitedForForLongIfMostAreThere) {
  view_.peers[1] = {StoreId(2), false, false, false};
  EXPECT_FALSE(Look(seconds(14)));
  EXPECT_TRUE(Look(seconds(15)));
}

TEST_F(ArrivalTest, WithoutAMajorityItIsPerhapsThisNodeThatIsCutOff) {
  view_.peers = {{StoreId(1), false, false, false}, {StoreId(2), false, false, false}};
  EXPECT_FALSE(Look(seconds(599)));
  EXPECT_TRUE(Look(seconds(600)));
}

TEST_F(ArrivalTest, DoesNotWaitForARangeWhoseOtherMembersAreDown) {
  view_.peers = {{StoreId(1), false, false, true}, {StoreId(2), false, false, true}};
  ranges_ = {RangeOn({1, 2, 3})};
  report_.set_serving(false);  // Two of three are down: nobody leads.
  EXPECT_TRUE(Look(seconds(0)));
}

//
TEST_F(ArrivalTest, WaitsWithoutALimitAndWithoutListingRangesWhileItIsCutOff) {
  view_.peers = {{StoreId(1), false, false, true}, {StoreId(2), false, false, true}};
  is_in_contact_ = [] { return false; };
  EXPECT_FALSE(Look(seconds(0)));
  EXPECT_FALSE(Look(2 * Arrival::kWaitMax));
  EXPECT_THAT(arrival_.Text(), HasSubstr("cut off"));
  EXPECT_EQ(listings_, 0);
}

TEST_F(ArrivalTest, CatchesUpWithStoresThatReturnWhileItAsksWhetherItIsCutOff) {
  const auto there = view_.peers;
  view_.peers = {{StoreId(1), false, false, true}, {StoreId(2), false, false, true}};
  is_in_contact_ = [&] {
    view_.peers = there;
    return true;
  };
  ranges_ = {RangeOn({1, 2, 3})};
  applied_[kRange] = 99;
  EXPECT_FALSE(Look(seconds(1)));
}

TEST_F(ArrivalTest, WaitsUntilItHasWhatWasCommittedWhenItAskedFirst) {
  ranges_ = {RangeOn({1, 2, 3})};
  report_.mutable_members(0)->set_match_index(40);
  EXPECT_FALSE(Look(seconds(1)));
  EXPECT_THAT(arrival_.Text(), HasSubstr("1 range is left"));
  report_.set_committed_index(5000);
  report_.mutable_members(0)->set_match_index(99);
  EXPECT_FALSE(Look(seconds(2)));
  report_.mutable_members(0)->set_match_index(100);
  EXPECT_TRUE(Look(seconds(3))) << "under load the end moves on";
}

TEST_F(ArrivalTest, WaitsUntilItHasAppliedThatAndForTheRangesThatSplitOffMeanwhile) {
  ranges_ = {RangeOn({1, 2, 3})};
  applied_[kRange] = 99;
  EXPECT_FALSE(Look(seconds(1)));
  applied_[kRange] = 100;
  on_ask_ = [this] {
    ranges_.resize(2, RangeOn({1, 2, 3}));
    ranges_.back().set_range_id(kRange + 1);
  };
  EXPECT_FALSE(Look(seconds(2)));
  applied_[kRange + 1] = 100;
  EXPECT_TRUE(Look(seconds(3)));
}

TEST_F(ArrivalTest, WaitsForALeaderAndForTheLeaderToCountOnIt) {
  ranges_ = {RangeOn({1, 2, 3})};
  report_.set_serving(false);
  EXPECT_FALSE(Look(seconds(1)));
  report_.set_serving(true);
  report_.mutable_members(0)->set_supported(false);
  EXPECT_FALSE(Look(seconds(2)));
  report_.mutable_members(0)->set_supported(true);
  EXPECT_TRUE(Look(seconds(3)));
}

TEST_F(ArrivalTest, AsksAboutManyRangesAtOnce) {
  AddRanges(10'000);
  EXPECT_TRUE(Look(seconds(1)));
  EXPECT_EQ(asked_, 10'000u);
  EXPECT_LT(questions_, 50);
  EXPECT_EQ(listings_, 2);
}

TEST_F(ArrivalTest, ALookEndsWhenItsTimeIsUpAndTheNextGoesOn) {
  AddRanges(100);
  answer_time_ = Arrival::kLookMax;
  for (const char* left : {": 68 ranges", ": 36 ranges", ": 4 ranges"}) {
    EXPECT_FALSE(Look(seconds(1)));
    EXPECT_THAT(arrival_.Text(), HasSubstr(left));
  }
  EXPECT_TRUE(Look(seconds(1)));
}

TEST_F(ArrivalTest, ALookAsksAboutFewRangesWithoutLeadersAndListsThemOnceForARound) {
  AddRanges(2500);
  report_.set_serving(false);
  for (int look = 0; look < 10; ++look) EXPECT_FALSE(Look(seconds(1)));
  EXPECT_THAT(arrival_.Text(), HasSubstr(": 2500 ranges"));
  EXPECT_EQ(asked_, 10 * Arrival::kAskedAtFirst);
  EXPECT_EQ(listings_, 1);
}

TEST_F(ArrivalTest, ASlowListingIsNotRepeatedAtOnceForARangeThatLags) {
  AddRanges(1);
  report_.set_serving(false);
  listing_time_ = std::chrono::milliseconds(50);
  for (int look = 0; look < 3; ++look) EXPECT_FALSE(Look(seconds(1)));
  EXPECT_EQ(listings_, 1);
  answer_time_ = seconds(1);
  report_.set_serving(true);
  EXPECT_TRUE(Look(seconds(2)));
}

TEST_F(ArrivalTest, WaitsForAsLongAsACopyAdvances) {
  view_.peers[1].reaches_us = false;
  for (const int second : {500, 1000, 1500}) {
    ++view_.snapshot_bytes_staged;
    EXPECT_FALSE(Look(seconds(second)));
  }
  EXPECT_FALSE(Look(seconds(2099)));
  EXPECT_TRUE(Look(seconds(2100)));
}

}  // namespace
}  // namespace rasputin::server
