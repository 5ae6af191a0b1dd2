// Tests what the view makes of reports that are missing.

#include "server/front/autopilot/placement_view.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

namespace rasputin::server {
namespace {

void AddViewedRange(uint64_t id, uint64_t generation, const std::string& start,
                    const std::string& end, storage::v1::MetaQueryResult* changes) {
  range::RangeDescriptor* range = changes->add_ranges();
  range->set_range_id(id);
  range->set_generation(generation);
  range->set_start_key(start);
  range->set_end_key(end);
}

TEST(PlacementView, TheHalvesOfASplitShareItsLoadUntilTheyAreMeasured) {
  PlacementView view;
  ClockReading now;
  const auto rates = [&] {
    std::vector<double> all;
    for (const auto& range : view.Snapshot(now).ranges) all.push_back(range.requests_per_second);
    return all;
  };
  storage::v1::MetaQueryResult whole;
  AddViewedRange(7, 1, "a", "", &whole);
  view.OnChanges(now, whole);
  type::v1::StoreLoad load;
  load.set_store_id(1);
  load.add_led_range_ids(7);
  load.add_ranges()->set_range_id(7);
  load.mutable_ranges(0)->set_writes_per_second(800);
  view.OnLoad(now, load);

  storage::v1::MetaQueryResult halves;
  AddViewedRange(8, 2, "m", "", &halves);
  AddViewedRange(7, 2, "a", "m", &halves);
  view.OnChanges(now, halves);
  load.mutable_ranges(0)->set_writes_per_second(10);
  view.OnLoad(now, load);
  EXPECT_EQ(rates(), std::vector<double>({400, 400}));
  now.boot += std::chrono::seconds(5);
  EXPECT_EQ(rates(), std::vector<double>({10, 0}));

  // A sixth of the half minute has passed.
  view.OnLoad(now, load);
  const range::PlacementSnapshot snapshot = view.Snapshot(now);
  EXPECT_DOUBLE_EQ(snapshot.ranges[0].lasting.value().requests_per_second, 400 - 390 / 6.0);
  EXPECT_DOUBLE_EQ(snapshot.ranges[1].lasting.value().requests_per_second, 400);
}

TEST(PlacementView, ThePartsOfALargeRangeCountAsMeasuredAndNotAsHalves) {
  PlacementView view;
  ClockReading now;
  storage::v1::MetaQueryResult whole;
  AddViewedRange(7, 1, "a", "", &whole);
  view.OnChanges(now, whole);
  type::v1::StoreLoad load;
  load.set_store_id(1);
  load.add_led_range_ids(7);
  load.add_led_bytes(1 << 30);
  load.add_ranges()->set_range_id(7);
  load.mutable_ranges(0)->set_writes_per_second(800);
  view.OnLoad(now, load);

  storage::v1::MetaQueryResult parts;
  AddViewedRange(7, 2, "a", "m", &parts);
  AddViewedRange(8, 2, "m", "", &parts);
  view.OnChanges(now, parts);
  load.mutable_ranges(0)->set_writes_per_second(10);
  view.OnLoad(now, load);
  EXPECT_TRUE(view.Snapshot(now).ranges[1].is_unmeasured);
  now.boot += std::chrono::seconds(5);
  view.OnLoad(now, load);
  now.boot += std::chrono::seconds(2);
  view.OnChanges(now, {});
  const range::PlacementRange cold = view.Snapshot(now).ranges[0];
  EXPECT_FALSE(cold.is_unmeasured);
  EXPECT_EQ(cold.lasting.value().requests_per_second, 10);
}

TEST(PlacementView, ALearnerIsIdleUnlessItsCopyAdvancesWithoutManyRestarts) {
  PlacementView view;
  ClockReading now;
  storage::v1::MetaQueryResult changes;
  AddViewedRange(7, 1, "a", "", &changes);
  type::v1::ReplicaDescriptor* learner = changes.mutable_ranges(0)->add_replicas();
  learner->set_store_id(4);
  learner->set_role(type::v1::REPLICA_ROLE_LEARNER);
  view.OnChanges(now, changes);
  const auto idle_minutes_after = [&](uint64_t store, uint64_t copied_bytes) {
    now.boot += std::chrono::minutes(1);
    type::v1::StoreLoad load;
    type::v1::CopyProgress* copy = load.add_copies();
    copy->set_range_id(7);
    copy->set_store_id(store);
    copy->set_copied_bytes(copied_bytes);
    view.OnLoad(now, load);
    return view.Snapshot(now).ranges[0].learner_for / std::chrono::minutes(1);
  };
  EXPECT_EQ(idle_minutes_after(3, 100), 1);
  for (const uint64_t bytes : {100, 200, 0, 90, 80, 70}) EXPECT_EQ(idle_minutes_after(4, bytes), 0);
  EXPECT_EQ(idle_minutes_after(4, 60), 1);
  EXPECT_EQ(idle_minutes_after(4, 500), 2);
}

}  // namespace
}  // namespace rasputin::server
