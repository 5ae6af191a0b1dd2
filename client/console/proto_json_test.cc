// Compares the JSON with that of protobuf's own printer.

#include "client/console/proto_json.h"

#include <limits>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/strings/str_replace.h"
#include "client/console/testing/full_message.h"
#include "google/protobuf/stubs/common.h"
#include "google/protobuf/util/json_util.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::client {
namespace {

void ExpectAsProtobufPrints(const google::protobuf::Message& message) {
  google::protobuf::util::JsonPrintOptions options;
#if GOOGLE_PROTOBUF_VERSION < 5026000
  options.always_print_primitive_fields = true;
#else
  options.always_print_fields_with_no_presence = true;
#endif
  options.preserve_proto_field_names = true;
  std::string expected;
  ASSERT_TRUE(google::protobuf::util::MessageToJsonString(message, &expected, options).ok());
  EXPECT_EQ(nlohmann::json::parse(*ProtoToJson(message, nullptr, 1 << 20)),
            nlohmann::json::parse(expected));
}

template <typename... Answers>
void ExpectEmptyAndFullAsProtobufPrints() {
  (ExpectAsProtobufPrints(Answers()), ...);
  (ExpectAsProtobufPrints(FullMessage<Answers>()), ...);
}

TEST(ProtoJson, EveryAnswerIsAsProtobufPrintsIt) {
  using namespace admin::v1;
  ExpectEmptyAndFullAsProtobufPrints<ListProblemsResponse, GetOverviewResponse, GetHeatMapResponse,
                                     ListCollectionsResponse, DescribeRangeResponse>();
}

TEST(ProtoJson, OddValuesAreAsProtobufPrintsThem) {
  admin::v1::DescribeRangeResponse range;
  range.mutable_load()->set_cpu_cores(std::numeric_limits<double>::quiet_NaN());
  range.mutable_load()->set_store_share(-std::numeric_limits<double>::infinity());
  range.mutable_load()->set_turn_cores(1e-300);
  range.mutable_range()->set_start_key(std::string("\0\xff\xfe", 3));
  range.add_decisions()->set_kind(static_cast<type::v1::DecisionKind>(99));
  range.add_decisions()->set_reason(std::string("\0\n\"\\</script>\x7f", 14) + "ä€😀");
  for (const auto& [seconds, nanos] :
       {std::pair{0, 0}, {10, 0}, {0, -1}, {1, 1000}, {3, 500000000}}) {
    range.mutable_lease_left()->set_seconds(seconds);
    range.mutable_lease_left()->set_nanos(nanos);
    ExpectAsProtobufPrints(range);
  }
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
}  // namespace rasputin::client
