// Tests what an answer hides, and what it leaves out to stay short.

#include "api/console/answer.h"

#include <nlohmann/json.hpp>
#include <set>
#include <string>

#include "api/console/public_fields.h"
#include "api/console/testing/full_message.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::api {
namespace {

using namespace admin::v1;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::Pair;
using ::testing::UnorderedElementsAre;

template <typename Answer>
void AddPublicTexts(ConsoleTopic topic, std::set<std::string>* texts) {
  const HttpResponse response =
      RenderConsoleAnswer(topic, FullMessage<Answer>().SerializeAsString(), ConsoleKeys::kHidden);
  EXPECT_EQ(response.code, 200);
  EXPECT_THAT(response.headers, ElementsAre(Pair("Rasputin-Keys", "hidden")));
  EXPECT_THAT(response.body, Not(HasSubstr("cmFzcHV0aW4u"))) << "this is `rasputin.` in base64";
  for (const nlohmann::json& value : nlohmann::json::parse(response.body).flatten()) {
    const std::string text = value.is_string() ? value.get<std::string>() : "";
    if (text.rfind("rasputin.", 0) == 0) texts->insert(text.substr(text.find(".v1.") + 4));
  }
}

// Whoever extends this list must know that the text cannot hold a key or a name that a user chose.
TEST(ConsoleAnswer, WithHiddenKeysHasNoBytesAndOnlyTheseTexts) {
  std::set<std::string> texts;
  AddPublicTexts<ListProblemsResponse>(ConsoleTopic::kProblems, &texts);
  AddPublicTexts<GetOverviewResponse>(ConsoleTopic::kOverview, &texts);
  AddPublicTexts<GetHeatMapResponse>(ConsoleTopic::kHeat, &texts);
  AddPublicTexts<ListCollectionsResponse>(ConsoleTopic::kCollections, &texts);
  AddPublicTexts<DescribeRangeResponse>(ConsoleTopic::kRange, &texts);
  AddPublicTexts<ListRangesResponse>(ConsoleTopic::kRanges, &texts);
  AddPublicTexts<ListLoadsResponse>(ConsoleTopic::kLoads, &texts);
  EXPECT_THAT(
      texts, UnorderedElementsAre("Problem.id", "Problem.text", "Problem.advice", "Problem.command",
                                  "StoreDescriptor.peer_address", "StoreDescriptor.client_address",
                                  "StoreDescriptor.LocalityEntry.value", "StoreOverview.program",
                                  "StoreOverview.not_ready", "Wait.waits_for", "Decision.reason",
                                  "OperationLoad.operation", "SlowCall.method", "SlowCall.code"));
}

TEST(ConsoleAnswer, AFieldThatNobodyListedIsHidden) {
  EXPECT_FALSE(IsPublicField(*SplitRangeResponse::descriptor()->FindFieldByName("left")));
}

TEST(ConsoleAnswer, OnlyWhoSeesKeysGetsTheWordsOfAnError) {
  const absl::Status error = absl::NotFoundError("no \"orders\" \xff");
  const HttpResponse shown = RenderConsoleAnswer(ConsoleTopic::kRange, error, ConsoleKeys::kShown);
  EXPECT_EQ(shown.code, 404);
  EXPECT_EQ(nlohmann::json::parse(shown.body)["error"], "no \"orders\" ?");
  EXPECT_THAT(shown.headers, IsEmpty());
  const HttpResponse hidden =
      RenderConsoleAnswer(ConsoleTopic::kRange, error, ConsoleKeys::kHidden);
  EXPECT_EQ(hidden.code, 404);
  EXPECT_THAT(hidden.body, Not(HasSubstr("orders")));
  EXPECT_THAT(hidden.headers, ElementsAre(Pair("Rasputin-Keys", "hidden")));
}

nlohmann::json Shortened(ConsoleTopic topic, const google::protobuf::Message& answer) {
  const HttpResponse response =
      RenderConsoleAnswer(topic, answer.SerializeAsString(), ConsoleKeys::kShown);
  EXPECT_EQ(response.code, 200);
  EXPECT_LE(response.body.size(), kConsoleAnswerBytesMax);
  EXPECT_THAT(response.headers, Contains(Pair("Rasputin-Shortened", "true")));
  return nlohmann::json::parse(response.body);
}

TEST(ConsoleAnswer, AThousandCollectionsKeepTheirNames) {
  ListCollectionsResponse list;
  for (int i = 0; i < 1000; ++i) {
    FillEveryField(list.add_collections());
    list.mutable_collections(i)->set_name(std::string(255, 'n'));
  }
  const nlohmann::json json = Shortened(ConsoleTopic::kCollections, list);
  EXPECT_EQ(json["collections"].size(), 1000u);
  EXPECT_EQ(json["more"], false);
}

TEST(ConsoleAnswer, TheLargestHeatMapKeepsItsNewestColumns) {
  GetHeatMapResponse map;
  for (int row = 0; row < 128; ++row) map.add_rows()->set_start_key(std::string(64, 'k'));
  for (int column = 0; column < 360; ++column) {
    map.add_columns()->set_start_ms(column);
    map.add_events()->set_at_ms(column);
    for (HeatRow& row : *map.mutable_rows()) row.add_per_second(1000000000 + column);
  }
  const nlohmann::json json = Shortened(ConsoleTopic::kHeat, map);
  EXPECT_EQ(json["columns"].size(), 270u);
  EXPECT_EQ(json["columns"][0]["start_ms"], "90");
  EXPECT_EQ(json["rows"][127]["per_second"].size(), 270u);
  EXPECT_EQ(json["rows"][127]["per_second"][0], 1000000090);
  EXPECT_EQ(json["events"][0]["at_ms"], "90");
  EXPECT_EQ(json["events_omitted"], "90");
}

TEST(ConsoleAnswer, ALargeOverviewKeepsAllStoresAndTheBusiestCollection) {
  GetOverviewResponse overview;
  for (int store = 0; store < 100; ++store) {
    StoreOverview* one = overview.add_stores();
    for (int i = 0; i < 50; ++i) FillEveryField(one->add_clients());
    for (int i = 0; i < 50; ++i) FillEveryField(one->add_waits());
  }
  for (int id = 1; id <= 10000; ++id) overview.add_collections()->set_collection_id(id);
  overview.mutable_collections(9999)->set_reads_per_second(1);
  const nlohmann::json json = Shortened(ConsoleTopic::kOverview, overview);
  EXPECT_EQ(json["stores"].size(), 100u);
  EXPECT_FALSE(json["stores"][99]["clients"].empty());
  EXPECT_EQ(json["collections"].back()["collection_id"], "10000");
}

TEST(ConsoleAnswer, RangesWithTheLongestBoundsKeepTheFirstAndSayThatMoreFollow) {
  ListRangesResponse list;
  for (int id = 1; id <= 51; ++id) {
    auto* range = list.add_routes()->mutable_range();
    range->set_range_id(id);
    range->set_start_key(std::string(8200, 'a'));
    range->set_end_key(std::string(8200, 'b'));
  }
  const nlohmann::json json = Shortened(ConsoleTopic::kRanges, list);
  EXPECT_EQ(json["routes"].size(), 12u);
  EXPECT_EQ(json["routes"][0]["range"]["range_id"], "1");
  EXPECT_NE(json["resume_key"], "");
}

TEST(ConsoleAnswer, ManyProblemsKeepTheFirst) {
  ListProblemsResponse list;
  list.add_problems()->set_id("first");
  for (int i = 0; i < 5000; ++i) FillEveryField(list.add_problems());
  EXPECT_EQ(Shortened(ConsoleTopic::kProblems, list)["problems"][0]["id"], "first");
}

TEST(ConsoleAnswer, ARangeKeepsItsLongestBoundsAndIsRefusedBeyondTheLimit) {
  DescribeRangeResponse range;
  range.mutable_range()->set_start_key(std::string(8199, '\xff'));
  for (int i = 0; i < 5000; ++i) FillEveryField(range.add_decisions());
  EXPECT_EQ(Shortened(ConsoleTopic::kRange, range)["range"]["start_key"], std::string(10932, '/'));
  range.mutable_range()->set_end_key(std::string(kConsoleAnswerBytesMax, 'k'));
  EXPECT_EQ(
      RenderConsoleAnswer(ConsoleTopic::kRange, range.SerializeAsString(), ConsoleKeys::kShown)
          .code,
      503);
}

}  // namespace
}  // namespace rasputin::api
