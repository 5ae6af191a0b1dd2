// Tests the form of the JSON, what it leaves out, and the repair of texts.

#include "api/console/proto_json.h"

#include <limits>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/strings/str_replace.h"
#include "api/console/testing/full_message.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::api {
namespace {

TEST(ProtoJson, HasTheNamesOfTheProtoAndDefaults) {
  admin::v1::DescribeRangeResponse range;
  range.mutable_load()->set_cpu_cores(std::numeric_limits<double>::quiet_NaN());
  range.mutable_range()->set_start_key(std::string("\0\xff\xfe", 3));
  range.add_decisions()->set_kind(static_cast<type::v1::DecisionKind>(99));
  range.add_decisions()->set_reason("</script>");
  const std::string text = *ProtoToJson(range, nullptr, 1 << 20);
  EXPECT_EQ(text.find('<'), std::string::npos);
  const nlohmann::json json = nlohmann::json::parse(text);
  EXPECT_EQ(json.at("applied_index"), "0");
  EXPECT_EQ(json.at("members"), nlohmann::json::array());
  EXPECT_EQ(json.at("load").at("cpu_cores"), "NaN");
  EXPECT_EQ(json.at("range").at("start_key"), "AP/+");
  EXPECT_EQ(json.at("decisions").at(0).at("kind"), 99);
  EXPECT_FALSE(json.contains("thresholds"));
}

TEST(ProtoJson, LeavesOutHiddenFieldsButNoPartOfADurationOrMap) {
  const FieldFilter filter = [](const google::protobuf::FieldDescriptor& field) {
    return field.name() == "lease_left" || field.name() == "locality" || field.name() == "range";
  };
  auto range = FullMessage<admin::v1::DescribeRangeResponse>();
  range.mutable_lease_left()->set_seconds(3);
  range.mutable_lease_left()->set_nanos(500'000'000);
  EXPECT_EQ(ProtoToJson(range, filter, 1 << 20), R"({"range":{},"lease_left":"3.500s"})");
  type::v1::StoreDescriptor store;
  (*store.mutable_locality())["zone"] = "a";
  EXPECT_EQ(ProtoToJson(store, filter, 1 << 20), R"({"locality":{"zone":"a"}})");
}

TEST(ProtoJson, ReturnsNothingThatIsTooLong) {
  const auto answer = FullMessage<admin::v1::GetOverviewResponse>();
  const size_t size = ProtoToJson(answer, nullptr, 1 << 20)->size();
  EXPECT_TRUE(ProtoToJson(answer, nullptr, size).has_value());
  EXPECT_FALSE(ProtoToJson(answer, nullptr, size - 1).has_value());
}

TEST(ProtoJson, ReplacesExactlyTheBytesThatAreNotUtf8) {
  for (const auto& [text, quoted] : {std::pair{"a\xff", "a?"},
                                     {"\xe2\x82", "??"},
                                     {"\xc0\x80", "??"},
                                     {"\xe0\x9f\xbf", "???"},
                                     {"\xed\xa0\x80", "???"},
                                     {"\xf4\x90\x80\x80", "????"},
                                     {"\xc3\xc3\xa4", "?ä"}}) {
    EXPECT_EQ(QuoteForJson(text), std::string("\"") + quoted + "\"");
  }
}

TEST(ProtoJson, ParsesAMessageWithBrokenTextAndLeavesItsBytesAlone) {
  admin::v1::GetOverviewResponse overview;
  overview.add_stores()->add_clients()->set_user_agent("cut @@");
  (*overview.mutable_stores(0)->mutable_store()->mutable_locality())["@@"] = "x";
  ASSERT_TRUE(ParseRepairingText(
      absl::StrReplaceAll(overview.SerializeAsString(), {{"@@", "\xe2\x82"}}), &overview));
  EXPECT_EQ(overview.stores(0).clients(0).user_agent(), "cut ??");
  EXPECT_EQ(overview.stores(0).store().locality().at("??"), "x");

  admin::v1::GetHeatMapResponse map;
  map.add_rows()->set_start_key("\xff");
  ASSERT_TRUE(ParseRepairingText(map.SerializeAsString(), &map));
  EXPECT_EQ(map.rows(0).start_key(), "\xff");
  EXPECT_FALSE(ParseRepairingText("\x1a\x7f", &map));
}

}  // namespace
}  // namespace rasputin::api
