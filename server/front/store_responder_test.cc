// Tests the answer to each kind of store request, over the first store of a FakeCluster.

#include "server/front/store_responder.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "api/route/full_key.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/range_changes/member_change.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {

namespace {

using admin::v1::DescribeRangeResponse;
using admin::v1::GetPlanResponse;
using range::Outcome;
using range::Response;
using type::v1::Decision;

Decision MakeDecision(uint64_t range_id, const std::string& reason) {
  Decision decision;
  decision.set_range_id(range_id);
  decision.set_reason(reason);
  return decision;
}

template <typename Message>
Message Decode(const Response& response) {
  EXPECT_EQ(response.outcome, Outcome::kOk) << response.message;
  Message message;
  EXPECT_TRUE(message.ParseFromString(std::string(response.body)));
  return message;
}

struct RecordedOutcomes final : range::Completion {
  void Done(Response response) override { outcomes.push_back(response.outcome); }
  std::vector<Outcome> outcomes;
};

// The first three of four stores hold ranges 1 and 2. Store 1 leads both.
class StoreResponderTest : public ::testing::Test {
 protected:
  static range::RangeRequest RequestFor(uint64_t range_id, absl::Cord body) {
    range::RangeRequest request;
    request.range = RangeId(range_id);
    request.generation = consensus::Generation(1);
    request.body = std::move(body);
    return request;
  }

  // A lease transfer goes to store 3.
  Response Ask(ForwardKind kind, uint64_t range_id = 0, const std::string& body = "") {
    return responder_.Answer(cluster_.now, kind, RequestFor(range_id, absl::Cord(body)),
                             StoreId(3));
  }

  AutopilotReports Reports() {
    AutopilotReports reports;
    reports.plan = [this](const ClockReading&) { return plan_; };
    reports.why_not_merged = [](const ClockReading&, const range::RangeReview& review) {
      return MakeDecision(review.descriptor.range_id(), "too large");
    };
    reports.colocation_requests = [this](const ClockReading&) { return colocations_; };
    reports.headroom = [](type::v1::StoreLoad* load) { load->add_relief_range_ids(9); };
    return reports;
  }

  FrontOptions options_;
  FakeCluster cluster_{4, {}, 3};
  DecisionLog decisions_{1};
  std::optional<GetPlanResponse> plan_;
  std::vector<type::v1::MergeWish> colocations_;
  Scheduler scheduler_;
  PartList parts_{&scheduler_, {}};
  ClusterVersion version_{&parts_, &options_, cluster_.store_port(1), /*meta=*/nullptr,
                          /*versions=*/nullptr};
  StoreResponder responder_{&options_,
                            cluster_.store_port(1),
                            &decisions_,
                            &version_,
                            /*order=*/nullptr,
                            /*coordinator=*/nullptr,
                            /*tickets=*/nullptr,
                            /*pins=*/nullptr,
                            Reports(),
                            [](const auto& change) { return change; }};
};

TEST_F(StoreResponderTest, StatusCountsReplicasAndLeaders) {
  cluster_.SetLeader(2, 2);
  const auto status = Decode<admin::v1::StoreStatus>(Ask(ForwardKind::kStoreStatus));
  EXPECT_TRUE(status.reachable());
  EXPECT_EQ(status.replicas(), 2u);
  EXPECT_EQ(status.leaders(), 1u);
}

TEST_F(StoreResponderTest, ABriefStatusHasOnlyTheHeadroom) {
  const auto status = Decode<admin::v1::StoreStatus>(Ask(ForwardKind::kStoreStatus, 0, kBriefly));
  EXPECT_EQ(status.load().relief_range_ids_size(), 1);
  EXPECT_EQ(status.replicas(), 0u);
}

TEST_F(StoreResponderTest, LoadCarriesDiskSpaceNewestDecisionsAndColocationRequests) {
  options_.disk_space = [] { return DiskSpace{1000, 400}; };
  for (uint64_t id = 1; id <= 150; ++id) decisions_.Add(MakeDecision(id, "split"));
  colocations_.emplace_back().set_left_range_id(2);
  const auto load = Decode<type::v1::StoreLoad>(Ask(ForwardKind::kStoreLoad));
  EXPECT_EQ(load.available_bytes(), 400u);
  ASSERT_EQ(load.decisions_size(), 100);
  EXPECT_EQ(load.decisions(0).range_id(), 150u);
  ASSERT_EQ(load.merge_wishes_size(), 1);
  EXPECT_EQ(load.merge_wishes(0).left_range_id(), 2u);
}

TEST_F(StoreResponderTest, OnlyTheControllerHasAPlan) {
  EXPECT_EQ(Ask(ForwardKind::kPlan).outcome, Outcome::kNotLeader);
  plan_.emplace().set_paused(true);
  EXPECT_TRUE(Decode<GetPlanResponse>(Ask(ForwardKind::kPlan)).paused());
}

TEST_F(StoreResponderTest, ThePlanOfARangeLeavesOtherRangesOut) {
  GetPlanResponse& whole = plan_.emplace();
  for (const uint64_t id : {1, 2}) {
    *whole.add_planned() = MakeDecision(id, "planned");
    *whole.add_under_way() = MakeDecision(id, "running");
    decisions_.Add(MakeDecision(id, "done"));
  }
  const auto plan = Decode<GetPlanResponse>(Ask(ForwardKind::kPlan, 2));
  for (const auto* list : {&plan.planned(), &plan.under_way(), &plan.done()}) {
    ASSERT_EQ(list->size(), 1);
    EXPECT_EQ(list->Get(0).range_id(), 2u);
  }
}

TEST_F(StoreResponderTest, OnlyTheFullDescriptionHasDecisions) {
  cluster_.reviews[2].load.set_size_bytes(4096);
  decisions_.Add(MakeDecision(2, "split"));
  const auto full = Decode<DescribeRangeResponse>(Ask(ForwardKind::kDescribeRange, 2));
  ASSERT_EQ(full.decisions_size(), 2);
  EXPECT_EQ(full.decisions(0).reason(), "too large");
  EXPECT_EQ(full.decisions(1).reason(), "split");
  const auto brief = Decode<DescribeRangeResponse>(Ask(ForwardKind::kDescribeRange, 2, kBriefly));
  EXPECT_TRUE(brief.serving());
  EXPECT_EQ(brief.approximate_bytes(), 4096u);
  EXPECT_EQ(brief.decisions_size(), 0);
}

TEST_F(StoreResponderTest, AMissingReplicaNamesTheRangeThatAbsorbedIt) {
  cluster_.SplitSilently(api::FullKey(2, "m"), 50);
  cluster_.MergeSilently(2);
  for (const ForwardKind kind : {ForwardKind::kDescribeRange, ForwardKind::kTransferLease}) {
    const Response absorbed = Ask(kind, 50);
    EXPECT_EQ(absorbed.outcome, Outcome::kNotFound);
    ASSERT_EQ(absorbed.descriptors.size(), 1u);
    EXPECT_EQ(absorbed.descriptors[0].range_id(), 2u);
    const Response unknown = Ask(kind, 51);
    EXPECT_EQ(unknown.outcome, Outcome::kNotFound);
    EXPECT_TRUE(unknown.descriptors.empty());
  }
}

TEST_F(StoreResponderTest, TheLeaderTransfersItsLeaseAndThenNamesItsSuccessor) {
  EXPECT_EQ(Ask(ForwardKind::kTransferLease, 2).outcome, Outcome::kOk);
  const Response again = Ask(ForwardKind::kTransferLease, 2);
  EXPECT_EQ(again.outcome, Outcome::kNotLeader);
  EXPECT_EQ(again.leader_store, StoreId(3));
}

TEST_F(StoreResponderTest, ARefusedTransferCarriesTheStoresReason) {
  cluster_.handovers_to_refuse = 1;
  const Response refused = Ask(ForwardKind::kTransferLease, 2);
  EXPECT_EQ(refused.outcome, Outcome::kFailedPrecondition);
  EXPECT_EQ(refused.message, "the target cannot be reached");
}

TEST_F(StoreResponderTest, OnlyAKnownChangeOfMembersReachesTheStore) {
  RecordedOutcomes recorded;
  const range::ReplicaChange add{range::ReplicaChange::Kind::kAddLearner, StoreId(4), {}};
  responder_.AnswerLater(cluster_.now, ForwardKind::kChangeReplicas, RequestFor(2, absl::Cord()),
                         &recorded);
  responder_.AnswerLater(cluster_.now, ForwardKind::kChangeReplicas,
                         RequestFor(2, EncodeReplicaChange(add)), &recorded);
  EXPECT_EQ(recorded.outcomes, (std::vector{Outcome::kInvalidArgument, Outcome::kOk}));
  EXPECT_EQ(cluster_.steps_taken, 1);
}

}  // namespace

}  // namespace rasputin::server
