// Tests the decision, also with versions that do not exist yet. tests/sim runs the steps.

#include "server/front/directory/upgrade_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>

namespace rasputin::server {

namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// Store N agrees in N minutes.
StoreStatuses Knowing(std::initializer_list<uint32_t> versions) {
  StoreStatuses stores;
  for (const uint32_t known : versions) {
    admin::v1::StoreStatus* store = stores.Add();
    store->mutable_store()->set_store_id(stores.size());
    store->set_reachable(true);
    store->mutable_version()->set_known(known);
    store->mutable_version()->set_agrees_in_seconds(60 * store->store().store_id());
  }
  return stores;
}

TEST(UpgradePlan, GoesAsFarAsAllKnowWhenTheLastAgrees) {
  const UpgradePlan plan = PlanUpgrade(1, Knowing({4, 3, 4}));
  EXPECT_EQ(plan.target, 3u);
  EXPECT_EQ(plan.status.newest_version(), 4u);
  EXPECT_EQ(plan.status.finishes_in_seconds(), 180u);
  EXPECT_EQ(PlanUpgrade(3, Knowing({4, 3, 4})).target, 0u);
  EXPECT_EQ(PlanUpgrade(4, Knowing({4, 4})).target, 0u);
}

TEST(UpgradePlan, NamesEachStoreInTheWay) {
  StoreStatuses stores = Knowing({1, 2, 2, 2});
  stores[1].set_reachable(false);
  stores[2].mutable_version()->set_disk_full(true);
  const UpgradePlan plan = PlanUpgrade(1, stores);
  EXPECT_EQ(plan.target, 0u);
  EXPECT_FALSE(plan.status.has_finishes_in_seconds());
  EXPECT_THAT(plan.status.obstacles(),
              ElementsAre(HasSubstr("store 1 knows only"), HasSubstr("store 2 does not answer"),
                          HasSubstr("store 3 has a full disk")));
}

TEST(UpgradePlan, OneStoreHoldsItUntilFinishingHasBegun) {
  StoreStatuses stores = Knowing({2, 2});
  stores[0].mutable_version()->clear_agrees_in_seconds();
  EXPECT_EQ(PlanUpgrade(1, stores).target, 2u);
  EXPECT_FALSE(PlanUpgrade(1, stores).status.has_finishes_in_seconds());
  stores[1].mutable_version()->set_prepared(2);
  EXPECT_TRUE(PlanUpgrade(1, stores).status.has_finishes_in_seconds());
  EXPECT_EQ(PlanUpgrade(1, stores).status.finishes_in_seconds(), 0u);
}

TEST(UpgradePlan, AnOperatorsHoldCountsBeforeAnUpgradeAndAfterFinishingHasBegun) {
  StoreStatuses stores = Knowing({2, 2});
  stores[0].mutable_version()->set_held_at(1);
  stores[1].mutable_version()->set_prepared(2);
  EXPECT_EQ(PlanUpgrade(1, stores).target, 2u);
  EXPECT_FALSE(PlanUpgrade(1, stores).status.has_finishes_in_seconds());
  EXPECT_THAT(PlanUpgrade(2, stores).status.holding_store_ids(), ElementsAre());
  stores[0].mutable_version()->set_held_at(2);
  EXPECT_THAT(PlanUpgrade(2, stores).status.holding_store_ids(), ElementsAre(1));
}

TEST(JudgeHold, SaysWhyAStoreHasNotSavedAndWhetherWaitingHelps) {
  StoreStatuses stores = Knowing({1, 2, 2, 2, 2});
  stores[1].set_reachable(false);
  stores[2].mutable_version()->set_prepared(2);
  stores[3].mutable_version()->set_write_error("no space");
  stores[4].mutable_version()->set_held_at(1);
  const struct {
    int store;
    bool release;
    const char* failure;
    bool may_follow;
  } cases[] = {{0, false, "has not written", true},      {0, true, nullptr, false},
               {1, false, "does not answer:", false},    {1, true, "may still hold", false},
               {2, false, "finishing has begun", false}, {2, true, nullptr, false},
               {3, false, "(no space)", true},           {4, false, nullptr, false},
               {4, true, "has not written", true}};
  for (const auto& one : cases) {
    const HoldProgress progress = JudgeHold(1, one.release, stores[one.store]);
    EXPECT_EQ(progress.may_follow, one.may_follow) << progress.failure;
    EXPECT_EQ(progress.failure.empty(), one.failure == nullptr) << progress.failure;
    EXPECT_THAT(progress.failure, HasSubstr(one.failure == nullptr ? "" : one.failure));
  }
}

}  // namespace

}  // namespace rasputin::server
