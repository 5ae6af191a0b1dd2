// Tests the heat map of three simulated nodes under a steady load.

#include "server/front/heat/heat_map.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/heat/heat_recorder.h"
#include "tests/sim/front_stage.h"

namespace rasputin::sim {
namespace {

ClusterOptions WithFrontEnds() {
  ClusterOptions options;
  options.front_ends = true;
  options.patient_connections = true;  // A get that is sent again would be served twice.
  options.sample_interval = kSecond;
  return options;
}

class SimulatedHeatMap : public testing::Test {
 protected:
  SimulatedHeatMap() { stage_.cluster.Start(); }

  // Gets one key 50 times a second. A get waits while the range has no leader.
  void GetForever() {
    kv::v1::GetRequest get;
    get.set_key("melon");
    stage_.Call(
        Rpc::kKvGet, get, [](const Reply& reply) { EXPECT_TRUE(reply.ok()); }, 5 * kSecond);
    stage_.After(20 * kMillisecond, [this] { GetForever(); });
  }
  absl::Cord Call(Rpc method, const google::protobuf::Message& request) {
    absl::Cord body;
    stage_.Insist("a change", [&](const FrontStage::Tried& tried) {
      const auto replied = [&body, tried](const Reply& reply) {
        body = reply.body;
        tried(reply.ok());
      };
      stage_.Call(method, request, replied, 5 * kSecond);
    });
    return body;
  }
  uint64_t Split(const std::string& key) {
    admin::v1::SplitRangeRequest split;
    split.set_split_key(key);
    return Parse<admin::v1::SplitRangeResponse>(Call(Rpc::kClusterSplitRange, split))
        .right()
        .range_id();
  }
  void RunUntilSecond(int second) { stage_.cluster.RunFor(second * kSecond - stage_.now()); }

  admin::v1::GetHeatMapResponse LastMinute() {
    admin::v1::GetHeatMapRequest request;
    request.set_span_seconds(60);
    const uint64_t now_ms = stage_.clocks.TrueMs();
    std::map<uint64_t, std::optional<heat::v1::HeatReport>> reports;
    for (int number = 0; number < 3; ++number) {
      Node& node = stage_.cluster.node(number);
      reports[number + 1] =
          node.front_desk()->front().heat().Report(node.clock()->At(stage_.now()), request, now_ms);
    }
    const api::Router& router = stage_.cluster.node(0).front_desk()->front().router();
    return server::MergeHeat(request, now_ms, reports, server::SampleDirectory(router, request));
  }

  FrontStage stage_{WithFrontEnds(), 0};
};

TEST_F(SimulatedHeatMap, ASplitANewLeaderAndAMergeLeaveTheSumOfTheLoadAsItIs) {
  const uint64_t hot = Split("h");
  Split("p");
  RunUntilSecond(15);
  GetForever();
  RunUntilSecond(35);
  const uint64_t right = Split("k");
  RunUntilSecond(54);
  const int next = (stage_.cluster.ServingNode(range::RangeId(right)) + 1) % 3 + 1;
  admin::v1::TransferLeaseRequest transfer;
  transfer.set_range_id(right);
  transfer.set_target_store_id(next);
  Call(Rpc::kClusterTransferLease, transfer);
  RunUntilSecond(65);
  admin::v1::MergeRangesRequest merge;
  merge.set_range_id(hot);
  Call(Rpc::kClusterMergeRanges, merge);
  RunUntilSecond(79);

  const admin::v1::GetHeatMapResponse map = LastMinute();
  ASSERT_FALSE(stage_.Failed());
  EXPECT_GT(stage_.cluster.coverage().counts()[static_cast<size_t>(Situation::kDirectGet)], 500u);
  // While the two halves are one range, each has half of its load.
  const std::vector<std::vector<double>> cells = {{0, 0, 0, 0, 0, 0},
                                                  {25, 12.5, 0, 0, 12.5, 25},
                                                  {25, 37.5, 50, 50, 37.5, 25},
                                                  {0, 0, 0, 0, 0, 0}};
  ASSERT_EQ(map.rows_size(), 4);
  for (int row = 0; row < 4; ++row) {
    EXPECT_THAT(map.rows(row).per_second(),
                testing::Pointwise(testing::DoubleNear(1.1), cells[row]));
    EXPECT_EQ(map.rows(row).range_id() == hot, row == 1 || row == 2);
  }
  std::vector<std::string> events;
  for (const admin::v1::HeatEvent& event : map.events()) {
    const bool of_leader = event.kind() == admin::v1::HEAT_EVENT_KIND_LEADER;
    events.push_back(absl::StrCat(HeatEventKind_Name(event.kind()), " ", event.range_id(), " ",
                                  of_leader ? event.store_id() : event.other_range_id()));
    EXPECT_EQ(event.row(), 2u);
  }
  EXPECT_THAT(events,
              testing::ElementsAre(absl::StrCat("HEAT_EVENT_KIND_SPLIT ", hot, " ", right),
                                   absl::StrCat("HEAT_EVENT_KIND_LEADER ", right, " ", next),
                                   absl::StrCat("HEAT_EVENT_KIND_MERGE ", hot, " ", right)));
}

}  // namespace
}  // namespace rasputin::sim
