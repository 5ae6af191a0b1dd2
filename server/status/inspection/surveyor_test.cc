// Checks how the answers of other nodes are classified, and how the overview joins them.

#include "server/status/inspection/surveyor.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "server/status/inspection/overview.h"

namespace rasputin::server {
namespace {

using inspection::v1::InspectRequest;
using inspection::v1::InspectResponse;
using Contact = SurveyedStore::Contact;

constexpr uint64_t kNowUs = 1'800'000'000'000'000;

InspectResponse AnswerOf(uint64_t cluster, uint64_t store, uint64_t wall_us = kNowUs) {
  InspectResponse answer;
  answer.set_cluster_id(cluster);
  answer.set_store_id(store);
  answer.set_wall_us(wall_us);
  admin::v1::CollectionUse* use = answer.mutable_activity()->add_collections();
  use->set_collection_id(2);
  use->set_ranges(10);
  use->set_unsized_ranges(1);
  use->add_store_ids(store % 2 + 1);
  answer.mutable_activity()->add_decisions()->set_at_ms(store);
  return answer;
}

// Store 1 of cluster 7 asks stores 2, 3 and so on, which give these answers.
Survey AskStores(const std::vector<absl::StatusOr<InspectResponse>>& answers) {
  Surveyor::Ports ports;
  ports.begin_survey = [&](bool) {
    Survey survey;
    survey.cluster_id = 7;
    survey.own_store_id = 1;
    for (uint64_t id = 1; id <= answers.size() + 1; ++id) {
      survey.stores.emplace_back().descriptor.set_store_id(id);
      survey.stores.back().descriptor.set_peer_address(std::to_string(id));
    }
    return survey;
  };
  ports.report = [](const InspectRequest&) { return AnswerOf(7, 1); };
  ports.call_peer = [&](const std::string& address, const std::string&, const auto&, auto* response,
                        consensus::Duration) {
    const auto& answer = answers.at(std::stoul(address) - 2);
    if (answer.ok()) response->CheckTypeAndMergeFrom(*answer);
    return answer.status();
  };
  ports.wall_us = [] { return kNowUs; };
  return Surveyor(ports).Ask(InspectRequest());
}

TEST(Surveyor, TellsSilenceFromAStranger) {
  const Survey survey = AskStores(
      {AnswerOf(7, 2), absl::UnavailableError("refused \xff"), AnswerOf(8, 4), AnswerOf(0, 0)});
  const std::vector<Contact> expected = {Contact::kAnswered, Contact::kAnswered, Contact::kSilent,
                                         Contact::kAbsent, Contact::kAbsent};
  for (size_t i = 0; i < expected.size(); ++i)
    EXPECT_EQ(survey.stores[i].contact, expected[i]) << i;
  EXPECT_EQ(survey.stores[2].failure.find('\xff'), std::string::npos);
}

TEST(Surveyor, MeasuresClocksInBothDirections) {
  const Survey survey =
      AskStores({AnswerOf(7, 2, kNowUs + 2'000'000), AnswerOf(7, 3, kNowUs - 5'000'000)});
  EXPECT_EQ(survey.stores[1].clock_offset_ms, 2000);
  EXPECT_EQ(survey.stores[2].clock_offset_ms, -5000);
}

TEST(Surveyor, AsksMoreStoresThanItHasThreads) {
  std::vector<absl::StatusOr<InspectResponse>> answers;
  for (uint64_t id = 2; id <= 100; ++id) answers.emplace_back(AnswerOf(7, id));
  const admin::v1::GetOverviewResponse overview = MakeOverview(AskStores(answers));
  EXPECT_EQ(overview.collections(0).ranges(), 1000u);
  EXPECT_EQ(overview.collections(0).unsized_ranges(), 100u);
  ASSERT_EQ(overview.collections(0).store_ids_size(), 2);
  EXPECT_EQ(overview.collections(0).store_ids(0), 1u);
  ASSERT_EQ(overview.decisions_size(), 50);
  EXPECT_EQ(overview.decisions(0).at_ms(), 100u);
}

TEST(Surveyor, CountsASuccessorAtTheSameAddressOnce) {
  const admin::v1::GetOverviewResponse overview =
      MakeOverview(AskStores({AnswerOf(7, 3), AnswerOf(7, 3)}));
  EXPECT_EQ(overview.collections(0).ranges(), 20u);
  EXPECT_NE(overview.stores(1).not_ready(), "");
}

}  // namespace
}  // namespace rasputin::server
