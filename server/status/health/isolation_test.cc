// Tests when a node counts as cut off, in virtual time.

#include "server/status/health/isolation.h"

#include <chrono>
#include <cstdint>
#include <optional>

#include "consensus/core/types.h"
#include "gtest/gtest.h"
#include "range/testing/listed_nodes.h"

namespace rasputin::server {
namespace {

using consensus::StoreId;

class IsolationTest : public ::testing::Test {
 protected:
  // The node is store 1, and all others support it.
  void Connect(uint64_t stores) {
    view_ = {};
    for (uint64_t id = 2; id <= stores; ++id) {
      view_.peers.push_back({StoreId(id), /*reaches_us=*/true, /*is_reached=*/true});
      view_.supporting.emplace_back(id);
    }
    isolation_.Look(now_);
  }
  bool IsCutOffAfterAWhile() {
    isolation_.Look(now_);
    isolation_.Look(now_ += Isolation::kPatience);
    return !isolation_.Text().empty();
  }
  bool AskMetaRange() {
    ++questions_;
    return meta_answers_;
  }

  consensus::Instant now_{std::chrono::seconds(1000)};
  Isolation::View view_;
  bool meta_answers_ = false;
  int questions_ = 0;
  Isolation isolation_{{[this] { return view_; }, [this] { return AskMetaRange(); }}};
};

TEST_F(IsolationTest, LostSupportCountsBeforeTheConnectionsTimeOutButNotAtOnce) {
  Connect(3);
  view_.supporting.clear();
  isolation_.Look(now_);
  EXPECT_EQ(isolation_.Text(), "");
  EXPECT_TRUE(IsCutOffAfterAWhile());
  Connect(3);
  EXPECT_EQ(isolation_.Text(), "");
}

TEST_F(IsolationTest, OnlyASilentMajorityCanServeWithoutTheNode) {
  for (uint64_t stores = 1; stores <= 6; ++stores) {
    for (uint64_t silent = 0; silent < stores; ++silent) {
      Connect(stores);
      view_.supporting.resize(stores - 1 - silent);
      EXPECT_EQ(IsCutOffAfterAWhile(), silent > stores - silent) << silent << " of " << stores;
    }
  }
}

TEST_F(IsolationTest, TheMajorityIsOneOfNodes) {
  Connect(5);
  view_.supporting = {StoreId(4), StoreId(5)};
  view_.siblings = range::Siblings(StoreId(1), range::ListNodes({{1, 4, 5}, {2}, {3}}));
  EXPECT_TRUE(IsCutOffAfterAWhile());
  view_.supporting = {StoreId(2)};
  view_.siblings = range::Siblings(StoreId(1), range::ListNodes({{1}, {2}, {3, 4, 5}}));
  EXPECT_FALSE(IsCutOffAfterAWhile());
}

TEST_F(IsolationTest, ANodeThatReachesTheMetaRangeThroughAnotherIsNotCutOffAndAsksOnce) {
  Connect(5);
  view_.supporting.resize(1);
  meta_answers_ = true;
  EXPECT_FALSE(IsCutOffAfterAWhile());
  EXPECT_EQ(questions_, 1);
}

TEST_F(IsolationTest, AStoreWithoutReplicasGoesByItsConnections) {
  view_.peers = {{StoreId(2), true, true}, {StoreId(3), true, true}};
  EXPECT_FALSE(IsCutOffAfterAWhile());
  view_.peers = {{StoreId(2)}, {StoreId(3)}};
  EXPECT_TRUE(IsCutOffAfterAWhile());
}

TEST(Isolation, ABusyStoreKeepsTheLastVerdict) {
  std::optional<Isolation::View> view;
  Isolation isolation({[&view] { return view; }, [] { return false; }});
  EXPECT_FALSE(isolation.Look({}));
  view.emplace();
  EXPECT_TRUE(isolation.Look({}));
  view.reset();
  EXPECT_TRUE(isolation.Look({}));
}

// A firewall refuses too.
TEST_F(IsolationTest, AStoreThatRefusesConnectionsIsSilent) {
  Connect(3);
  view_ = {{{StoreId(2), false, false, true}, {StoreId(3), false, false, true}}, {}};
  EXPECT_FALSE(isolation_.Look(now_));
  EXPECT_TRUE(IsCutOffAfterAWhile());
  meta_answers_ = true;
  EXPECT_TRUE(isolation_.Look(now_));
}

}  // namespace
}  // namespace rasputin::server
