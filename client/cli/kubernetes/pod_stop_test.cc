// Tests in virtual time when a pod may stop.

#include "client/cli/kubernetes/pod_stop.h"

#include <fstream>
#include <map>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::client::kubernetes {
namespace {

using std::chrono::seconds;
using ::testing::Contains;
using ::testing::HasSubstr;

// The pod has store 4, and is scaled away together with store 5.
class PodStopTest : public ::testing::Test {
 protected:
  absl::Status Stop() {
    StopPorts ports;
    ports.ask_for_fate = [this] { return fate_; };
    ports.mark_leaving = [this] {
      marked_ = true;
      return absl::OkStatus();
    };
    ports.look = [this] { return view_; };
    ports.find_stopping_pod = [this] { return stopping_pod_; };
    ports.take_stop_lock = [this] {
      has_lock_ = lock_answer_.ok();
      return lock_answer_;
    };
    ports.now = [this] { return std::chrono::steady_clock::time_point(seconds(second_)); };
    ports.pause = [this] {
      if (const auto due = at_.find(++second_); due != at_.end()) due->second();
      if (second_ == 3600) fate_ = Fate::kSetStops;
    };
    ports.say = [this](const std::string& sentence, const std::string& event) {
      sentences_.push_back(sentence);
      last_event_ = event;
    };
    return AwaitStop(ports, seconds(10));
  }

  absl::StatusOr<Fate> fate_ = Fate::kScaledAway;
  absl::StatusOr<ClusterView> view_ = ClusterView{4, {{1}, {4, true, 7}, {5, true, 7}}, "Paused."};
  std::map<int, std::function<void()>> at_;
  int second_ = 0;
  bool marked_ = false;
  absl::StatusOr<std::string> stopping_pod_ = "";
  absl::Status lock_answer_;
  bool has_lock_ = false;
  std::vector<std::string> sentences_;
  std::string last_event_;
};

TEST_F(PodStopTest, APodThatIsNotScaledAwayStopsAtOnceWithoutAMark) {
  for (const Fate fate : {Fate::kWanted, Fate::kSetStops}) {
    fate_ = fate;
    EXPECT_TRUE(Stop().ok());
  }
  fate_ = absl::PermissionDeniedError("403");
  EXPECT_FALSE(Stop().ok());
  EXPECT_EQ(second_, 0);
  EXPECT_FALSE(marked_);
}

TEST_F(PodStopTest, ARestartWaitsUntilTheOtherStoresHaveBeenBackForAWhile) {
  fate_ = Fate::kWanted;
  view_->stores[2].reachable = false;
  at_[100] = [this] { view_->stores[2].reachable = true; };
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 104);
  EXPECT_THAT(sentences_, Contains(HasSubstr("Store 5 is down")));
  EXPECT_FALSE(marked_);
}

TEST_F(PodStopTest, ARestartWaitsUntilItHasTheLock) {
  fate_ = Fate::kWanted;
  lock_answer_ = absl::UnavailableError("409");
  at_[1] = [this] { stopping_pod_ = "db-1"; };
  at_[2] = [this] { lock_answer_ = absl::OkStatus(); };
  at_[30] = [this] { stopping_pod_ = absl::UnavailableError("down"); };
  at_[100] = [this] { stopping_pod_ = ""; };
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 100);
  EXPECT_TRUE(has_lock_);
  EXPECT_THAT(sentences_, Contains(HasSubstr("db-1 stops")));
}

TEST_F(PodStopTest, ARestartNeedsNoLockThatItMayNotTake) {
  fate_ = Fate::kWanted;
  stopping_pod_ = absl::FailedPreconditionError("403");
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 0);
  EXPECT_FALSE(has_lock_);
  EXPECT_THAT(sentences_, Contains(HasSubstr("gives it no lock: 403")));
}

TEST_F(PodStopTest, AWaitOutlastsAPassingRefusalAndOneLookThatMissesTheOwnStore) {
  fate_ = Fate::kWanted;
  view_->stores[2].reachable = false;
  at_[20] = [this] { view_->stores[1].reachable = false; };
  at_[21] = [this] { view_->stores[1].reachable = true; };
  at_[50] = [this] { view_->stores[2].reachable = true; };
  lock_answer_ = absl::FailedPreconditionError("403");
  at_[60] = [this] { lock_answer_ = absl::OkStatus(); };
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 60);
  EXPECT_TRUE(has_lock_);
}

TEST_F(PodStopTest, AWaitThatBeganWithoutTheApiServerEndsWithTheLock) {
  fate_ = absl::UnavailableError("down");
  view_->stores[2].reachable = false;
  at_[30] = [this] { fate_ = Fate::kWanted; };
  at_[50] = [this] { view_->stores[2].reachable = true; };
  EXPECT_FALSE(Stop().ok());
  EXPECT_TRUE(has_lock_);
}

TEST_F(PodStopTest, APodThatIsWantedAgainAlsoWaitsForAStoreThatIsDown) {
  view_->stores[2] = {5, false, 7, /*reachable=*/false};
  at_[10] = [this] { fate_ = Fate::kWanted; };
  at_[100] = [this] { view_->stores[2].reachable = true; };
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 104);
  EXPECT_TRUE(has_lock_);
}

TEST_F(PodStopTest, ARestartDoesNotWaitWhereThatHelpsNobody) {
  fate_ = Fate::kWanted;
  view_->stores[0].reachable = false;  // It has no replicas.
  EXPECT_TRUE(Stop().ok());
  view_->stores[1].reachable = view_->stores[2].reachable = false;
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 0);
  view_ = absl::UnavailableError("no quorum");
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 10);
}

TEST_F(PodStopTest, GivesUpOnAnApiServerThatStaysAway) {
  fate_ = absl::UnavailableError("down");
  EXPECT_FALSE(Stop().ok());
  EXPECT_EQ(second_, 10);
  EXPECT_FALSE(marked_);
}

TEST_F(PodStopTest, WaitsThroughOutagesUntilTheStoreIsOffTheList) {
  fate_ = absl::UnavailableError("down");
  at_[3] = [this] { fate_ = Fate::kScaledAway; };
  at_[20] = [this] { fate_ = absl::PermissionDeniedError("401"); };
  at_[30] = [this] { view_ = absl::UnavailableError("no quorum"); };
  at_[900] = [this] { view_ = ClusterView{4, {{1}}, ""}; };
  EXPECT_TRUE(Stop().ok());
  EXPECT_TRUE(marked_);
  EXPECT_EQ(second_, 900);
  EXPECT_EQ(last_event_, "pod-store-removed");
  EXPECT_THAT(sentences_, Contains(HasSubstr("7 ranges. Paused.")));
  EXPECT_EQ(sentences_.size(), 4u);
}

TEST_F(PodStopTest, PodsThatAreWantedAgainRestartOneAfterAnother) {
  at_[20] = [this] { fate_ = Fate::kWanted; };
  at_[50] = [this] { view_->stores[2].decommissioning = false; };
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 50);
  EXPECT_EQ(last_event_, "pod-scale-down-cancelled");
}

TEST_F(PodStopTest, TheHighestStoreRestartsFirstButNotBeforeAllAreMarked) {
  view_->own_store = 5;
  at_[1] = [this] { fate_ = Fate::kWanted; };
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 5);
}

TEST_F(PodStopTest, EndsWhenTheWholeSetStops) {
  at_[20] = [this] { fate_ = Fate::kSetStops; };
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 20);
}

TEST_F(PodStopTest, DoesNotWaitLongForANodeWithoutAStoreOrAnAnswer) {
  view_ = absl::FailedPreconditionError("retired");
  EXPECT_TRUE(Stop().ok());
  view_ = absl::UnavailableError("hangs");
  EXPECT_FALSE(Stop().ok());
  EXPECT_LT(second_, 30);
}

// The pod has the stores 4 and 7, and its neighbour 5 and 6.
ClusterView PodsWithTwoStores() {
  return {4,
          {{4, true, 7, true, "p3"},
           {5, true, 7, true, "p4"},
           {6, true, 7, true, "p4"},
           {7, true, 2, true, "p3"}},
          "",
          "p3"};
}

TEST_F(PodStopTest, WaitsForAllStoresOfItsPod) {
  view_ = PodsWithTwoStores();
  at_[10] = [this] { view_->stores.erase(view_->stores.begin()); };
  at_[20] = [this] { view_->stores.pop_back(); };
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 20);
  EXPECT_THAT(sentences_, Contains("Store 7 still has replicas of 2 ranges."));
  EXPECT_THAT(sentences_.back(), HasSubstr("All stores of this pod have left"));
}

TEST_F(PodStopTest, ARestartWaitsForEachStoreOfOtherPodsButNotForItsOwn) {
  fate_ = Fate::kWanted;
  view_ = PodsWithTwoStores();
  view_->stores[0].reachable = view_->stores[2].reachable = false;
  at_[100] = [this] { view_->stores[2].reachable = true; };
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 104);
}

TEST_F(PodStopTest, PodsWhoseIdsInterleaveRestartOneAfterAnother) {
  view_ = PodsWithTwoStores();
  at_[1] = [this] { fate_ = Fate::kWanted; };
  at_[30] = [this] { view_->stores[2].decommissioning = false; };
  at_[50] = [this] { view_->stores[1].decommissioning = false; };
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 50);

  view_ = PodsWithTwoStores();
  view_->own_store = 5;
  view_->own_node = "p4";
  fate_ = Fate::kScaledAway;
  second_ = 0;
  EXPECT_TRUE(Stop().ok());
  EXPECT_EQ(second_, 5);
}

TEST(MarkLeaving, MarksOnlyTheDirectoryOfANode) {
  const std::string folder = ::testing::TempDir();
  EXPECT_THAT(std::string(MarkLeaving(folder).message()), HasSubstr("--storage-dir"));
  ASSERT_TRUE(std::ofstream(folder + "/LOCK").good());
  EXPECT_TRUE(MarkLeaving(folder).ok());
  EXPECT_TRUE(std::ifstream(folder + "/LEAVING").good());
}

}  // namespace
}  // namespace rasputin::client::kubernetes
