// Tests the reader of OTLP in JSON, with the forms that exporters write.

#include "server/net/gateway/otlp_json.h"

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "gtest/gtest.h"
#include "otlp/otlp.pb.h"

namespace rasputin::server {
namespace {

// Returns the first metric as text, or the error.
std::string MetricOfJson(const std::string& metric) {
  const absl::StatusOr<std::string> message = ReadOtlpJson(
      absl::StrCat(R"({"resourceMetrics":[{"scope_metrics":[{"metrics":[)", metric, "]}]}]}"),
      1 << 20);
  if (!message.ok()) return std::string(message.status().message());
  opentelemetry::proto::collector::metrics::v1::ExportMetricsServiceRequest request;
  EXPECT_TRUE(request.ParseFromString(*message));
  return api::MessageText(request.resource_metrics(0).scope_metrics(0).metrics(0));
}

std::string GaugeOfJson(const std::string& point) {
  return MetricOfJson(absl::StrCat(R"({"gauge":{"dataPoints":[{)", point, "}]}}"));
}

TEST(OtlpJson, ReadsNumbersInEachFormThatExportersWrite) {
  const std::pair<std::string, std::string> cases[] = {
      {R"("timeUnixNano":"18446744073709551615")", "time_unix_nano: 18446744073709551615"},
      {R"("timeUnixNano":1700000000000000001)", "time_unix_nano: 1700000000000000001"},
      {R"("timeUnixNano":1.7e+18)", "time_unix_nano: 1700000000000000000"},
      {R"("asInt":"-9223372036854775808")", "as_int: -9223372036854775808"},
      {R"("as_int":0)", "as_int: 0"},
      {R"("asDouble":5)", "as_double: 5"},
      {R"("asDouble":"0.25")", "as_double: 0.25"},
      {R"("asDouble":"NaN")", "as_double: nan"},
      {R"("asDouble":"-Infinity")", "as_double: -inf"},
      {R"("asDouble":null,"attributes":null,"flags":1)", "flags: 1"},
      {R"("new":[{"traceId":"5B8EFFF798038103","a":[[],{"asInt":1}]}],"asInt":2)", "as_int: 2"},
      {R"("attributes":[{"key":"\u00e9","value":{"bytesValue":"YQ"}}])",
       R"(attributes { key: "\303\251" value { bytes_value: "a" } })"},
  };
  for (const auto& [json, text] : cases) {
    EXPECT_EQ(GaugeOfJson(json), absl::StrCat("gauge { data_points { ", text, " } }"));
  }
  EXPECT_EQ(MetricOfJson(R"({"exponentialHistogram":{"aggregationTemporality":2,"dataPoints":[
      {"scale":-3,"positive":{"offset":-200,"bucketCounts":["1",2]}}]}})"),
            "exponential_histogram { data_points { scale: -3 positive { offset: -200 "
            "bucket_counts: 1 bucket_counts: 2 } } "
            "aggregation_temporality: AGGREGATION_TEMPORALITY_CUMULATIVE }");
  EXPECT_EQ(MetricOfJson(R"({"summary":{"dataPoints":[{"quantileValues":[{"value":2}]}]}})"),
            "summary { data_points { quantile_values { value: 2 } } }");
  EXPECT_EQ(MetricOfJson(R"({"sum":{"aggregationTemporality":"AGGREGATION_TEMPORALITY_DELTA",
      "isMonotonic":true}})"),
            "sum { aggregation_temporality: AGGREGATION_TEMPORALITY_DELTA is_monotonic: true }");
}

TEST(OtlpJson, NamesTheFieldOfAWrongValueAndNotTheValue) {
  const std::pair<std::string, std::string> cases[] = {
      {R"("asInt":1.5)", "asInt must have the type sfixed64"},
      {R"("asInt":"9223372036854775808")", "asInt must have the type sfixed64"},
      {R"("timeUnixNano":-1)", "timeUnixNano must have the type fixed64"},
      {R"("flags":4294967296)", "flags must have the type uint32"},
      {R"("asDouble":"secret")", "asDouble must have the type double"},
      {R"("asDouble":[1])", "asDouble must have the type double"},
      {R"("attributes":{"a":"b"})", "attributes must have an array of the type object"},
      {R"("attributes":[[]])", "attributes must have an array of the type object"},
  };
  for (const auto& [json, text] : cases) {
    EXPECT_EQ(GaugeOfJson(json), "the body is no export of metrics: its field " + text);
  }
}

TEST(OtlpJson, RefusesWhatIsNoExportOfMetrics) {
  for (const char* json : {"[]", "null", "7", "\"a\"", "{", "{}{}", R"({"resourceSpans":[]})"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(ReadOtlpJson(json, 100).status())) << json;
  }
  EXPECT_EQ(ReadOtlpJson("{}", 100).value_or("refused"), "");
}

TEST(OtlpJson, BoundsDepthAndSize) {
  std::string deep = R"("attributes":[{"value":)";
  for (int i = 0; i < 100; ++i) deep += R"({"arrayValue":{"values":[)";
  EXPECT_EQ(GaugeOfJson(deep), "the body is no export of metrics: nest at most 100 objects");
  const std::string unknown = std::string(1 << 20, '[') + std::string(1 << 20, ']');
  EXPECT_EQ(GaugeOfJson("\"new\":" + unknown), "gauge { data_points { } }");
  std::string counts = R"({"histogram":{"dataPoints":[{"bucketCounts":[)";
  for (int i = 0; i < 200'000; ++i) counts += "0,";
  EXPECT_EQ(MetricOfJson(counts), "the export is too large");
}

}  // namespace
}  // namespace rasputin::server
