// Tests the C++ client against the vectors of README.md, which all client libraries read.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <fstream>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "api/checksum/crc32c.h"
#include "api/route/retry_policy.h"
#include "api/text/hex.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/value_counter.h"
#include "client/endpoint_text.h"
#include "client/internal/attempt_judge.h"
#include "client/internal/error_table.h"
#include "client/internal/session.h"
#include "client/limits.h"
#include "client/log.h"
#include "client/prefix.h"
#include "client/status.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::client {
namespace {

using Json = nlohmann::json;
using std::chrono::milliseconds;

constexpr std::chrono::hours kAmpleTime(1);

Json Cases(const std::string& name) {
  Json cases = Json::parse(std::ifstream("client/spec/vectors/" + name + ".json"));
  EXPECT_FALSE(cases.empty());
  return cases;
}

CallError ErrorIn(const Json& one) {
  CallError error{static_cast<absl::StatusCode>(one["code"].get<int>()), "failed", std::nullopt};
  if (!one["reason"].is_null()) {
    error.detail.emplace().set_reason(static_cast<v1::ErrorReason>(one["reason"].get<int>()));
  }
  return error;
}

// Fails every attempt of a write to three nodes in the same way.
TEST(Vectors, ErrorsAreRepeatedAndReportedByTheTable) {
  const Json attempts_by_rule = {{"no", 1}, {"each_endpoint", 3}, {"overload", 5}, {"yes", 20}};
  for (const Json& one : Cases("errors")) {
    SCOPED_TRACE(one.dump());
    const CallError error = ErrorIn(one);
    JudgeOptions options;
    options.mutation = true;
    options.nodes = 3;
    AttemptJudge judge(options);
    AttemptJudge::Next next;
    int attempts = 0;
    do {
      next = judge.OnError(error, "node", false, kAmpleTime);
    } while (++attempts < 20 && next.decision.retry);
    EXPECT_EQ(attempts, attempts_by_rule[one["repeat"].get<std::string>()].get<int>());
    EXPECT_EQ(OutcomeIsUnknown(judge.Conclude(next.status)), one["unknown"].get<bool>());
    EXPECT_EQ(MovesOn(error), one["move_on"].get<bool>());
  }
}

TEST(Vectors, WaitsStayWithinTheirBounds) {
  for (const Json& one : Cases("waits")) {
    SCOPED_TRACE(one.dump());
    for (uint64_t seed = 0; seed < 50; ++seed) {
      api::Backoff backoff(api::RetryOptions(), seed);
      api::AttemptResult result;
      result.failure = api::Failure::kNotLeader;
      result.time_left = kAmpleTime;
      for (int i = 0; i < one["waits"].get<int>(); ++i) backoff.Next(result);
      result.time_left = milliseconds(one["left_ms"].get<int>());
      result.retry_after = milliseconds(one["retry_after_ms"].get<int>());
      const api::RetryDecision decision = backoff.Next(result);
      ASSERT_EQ(decision.retry, !one["wait_ms"].is_null());
      if (!decision.retry) continue;
      const double wait_ms = std::chrono::duration<double, std::milli>(decision.wait).count();
      ASSERT_GE(wait_ms, one["wait_ms"][0].get<double>());
      ASSERT_LE(wait_ms, one["wait_ms"][1].get<double>());
    }
  }
}

TEST(Vectors, RequestIdsFollowTheirSteps) {
  for (const Json& one : Cases("request_ids")) {
    uint64_t drawn = 0;
    Session session([&] { return ++drawn; });
    std::vector<type::v1::RequestId> ids;
    for (const Json& step : one["steps"]) {
      SCOPED_TRACE(one["name"].dump() + step.dump());
      type::v1::RequestId& id = ids.emplace_back();
      if (step.contains("end")) {
        session.Done(ids.at(step["end"].get<size_t>()));
        continue;
      }
      id = session.Begin(step["begin"].get<uint64_t>(), step.value("at_ms", uint64_t{0}));
      EXPECT_EQ(id.sequence(), step["sequence"].get<uint64_t>());
      EXPECT_EQ(id.acked_below(), step["acked_below"].get<uint64_t>());
      EXPECT_EQ(id.client_id() - 1, step["ids_before"].get<uint64_t>());
    }
  }
}

TEST(Vectors, RefusalsNameTheLimitAndTheSize) {
  for (const Json& one : Cases("limits")) {
    SCOPED_TRACE(one.dump());
    kv::v1::SetRequest set;
    set.mutable_key()->resize(one["key_bytes"].get<size_t>());
    set.mutable_value()->resize(one["value_bytes"].get<size_t>());
    kv::v1::BatchRequest batch;
    for (int i = 0; i < one["operations"].get<int>(); ++i) {
      kv::v1::SetOperation* const operation = batch.add_operations()->mutable_set();
      operation->set_key(set.key());
      operation->set_value(set.value());
    }
    const absl::Status status =
        CheckLimits(batch.operations().empty() ? SizesOf(set) : SizesOf(batch), ClientLimits());
    EXPECT_EQ(status.ok(), one["names"].is_null());
    for (const Json& number : one["names"]) {
      EXPECT_THAT(status.ToString(), ::testing::HasSubstr(number.dump()));
    }
  }
}

TEST(Vectors, KeysHaveTheirEndChecksumAndPartition) {
  for (const Json& one : Cases("keys")) {
    SCOPED_TRACE(one.dump());
    const std::string bytes = api::BytesOfHex(one["bytes"].get<std::string>()).value();
    EXPECT_EQ(absl::BytesToHexString(EndOfPrefix(bytes)), one["prefix_end"].get<std::string>());
    EXPECT_EQ(api::Crc32c(bytes), one["crc32c"].get<uint32_t>());
    EXPECT_EQ(PartitionOfKey(bytes, 7), one["partition"].get<uint32_t>());
  }
}

TEST(Vectors, EndpointsAreCompletedOrRefused) {
  for (const Json& one : Cases("endpoints")) {
    const auto address = ParseEndpoint(one["typed"].get<std::string>());
    EXPECT_EQ((address.ok() ? Json(*address) : Json()).dump(), one["address"].dump()) << one.dump();
  }
}

// The C++ recorder writes shorter numbers, so the bytes are compared as a node would store them.
TEST(Vectors, ValuesGiveTheirHistogram) {
  for (const Json& one : Cases("histograms")) {
    SCOPED_TRACE(one.dump());
    api::ValueCounter counter;
    for (const Json& value : one["values"]) counter.Add(value, one["time_ms"]);
    timeseries::v1::Histogram own;
    counter.MoveTo(&own);
    EXPECT_TRUE(api::Histogram().Assign(own).ok());
    api::Histogram stored;
    ASSERT_TRUE(stored.AddEncoded(absl::HexStringToBytes(one["exact"].get<std::string>())));
    EXPECT_EQ(stored.Encode(), own.exact());
  }
}

}  // namespace
}  // namespace rasputin::client
