// Tests the way from the metrics of requests to the figures of a map, also past a store's death.

#include "server/status/inspection/call_history.h"

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "api/messages/message_text.h"
#include "gtest/gtest.h"
#include "server/status/inspection/call_figures.h"
#include "server/status/inspection/heat_memory.h"
#include "server/telemetry/metrics/request_metrics.h"

namespace rasputin::server {
namespace {

constexpr int64_t kFirstCallMs = 1'800'000'000'000;
constexpr int64_t kAskedMs = kFirstCallMs + 25'000;

struct CalledNode {
  explicit CalledNode(int64_t wrong_by_ms = 0)
      : ahead_ms(wrong_by_ms), history(&registry, kFirstCallMs + ahead_ms) {}

  void Answer(const std::string& method, int count, int microseconds, int code = 0) {
    AddRequestCounter(&registry, method, code)->Add(count);
    AddRequestHistogram(&registry, method)->Record(std::chrono::microseconds(microseconds), count);
  }

  void Join(Survey* survey) {
    for (int64_t at_ms = kFirstCallMs + 1000; at_ms <= kAskedMs; at_ms += 1000) {
      history.Sample(at_ms + ahead_ms);
    }
    survey->now_ms = kAskedMs;
    SurveyedStore& store = survey->stores.emplace_back();
    store.descriptor.set_store_id(survey->stores.size());
    store.contact = SurveyedStore::Contact::kAnswered;
    store.answer.set_heat("");
    *store.answer.mutable_calls() = history.Report({}, kAskedMs, kAskedMs + ahead_ms);
  }

  const int64_t ahead_ms;
  MetricsRegistry registry;
  CallHistory history;
};

// The first column lies before the start of the nodes.
admin::v1::GetHeatMapResponse MapOfCalls(const Survey& survey) {
  admin::v1::GetHeatMapResponse map;
  map.set_column_seconds(10);
  for (int64_t i = -1; i < 3; ++i) map.add_columns()->set_start_ms(kFirstCallMs + i * 10'000);
  AddCallFigures(survey, &map);
  return map;
}

TEST(CallHistory, FiguresAreOfAllStoresEvenIfAClockIsWrong) {
  CalledNode fast;
  CalledNode slow(/*wrong_by_ms=*/3'600'000);
  fast.Answer("KvService/Get", 980, 100);
  slow.Answer("TxnService/Commit", 20, 50'000, /*code=*/14);
  Survey survey;
  fast.Join(&survey);
  slow.Join(&survey);
  const admin::v1::GetHeatMapResponse map = MapOfCalls(survey);
  EXPECT_FALSE(map.columns(0).has_calls());
  EXPECT_EQ(api::MessageText(map.columns(1).calls()),
            "per_second: 100 errors_per_second: 2 p50_us: 97 p99_us: 49152");
  EXPECT_TRUE(map.columns(2).has_calls());
  EXPECT_EQ(api::MessageText(map.columns(2).calls()), "");
}

TEST(CallFigures, SlowCallsGetTheTimesOfTheAskerAndHaveKeysOnlyInTheOverview) {
  constexpr int64_t kAheadMs = 3'600'000;
  std::vector<admin::v1::SlowCall> newest(3);
  for (int i = 0; i < 3; ++i) {
    newest[i].set_at_ms(kFirstCallMs + kAheadMs - i * (i - 1) * kAheadMs - i);
    newest[i].set_duration_us(600'000 + i);
    newest[i].set_key("k");
  }
  inspection::v1::InspectRequest request;
  request.set_now_ms(kAskedMs);
  request.set_slow_calls_max(1);
  Survey survey;
  SurveyedStore& store = survey.stores.emplace_back();
  store.descriptor.set_store_id(2);
  store.answer.mutable_calls();
  ReportSlowCalls(request, kAskedMs + kAheadMs + 3, newest, &store.answer);
  const admin::v1::GetHeatMapResponse map = MapOfCalls(survey);
  ASSERT_EQ(map.slowest_calls_size(), 2);
  EXPECT_EQ(api::MessageText(map.slowest_calls(0)),
            "at_ms: 1799999999999 store_id: 2 duration_us: 600001");

  store.answer.mutable_activity();
  ReportSlowCalls(request, kAskedMs + kAheadMs - 3, newest, &store.answer);
  admin::v1::GetOverviewResponse overview;
  AddSlowCalls(survey, 50, &overview);
  EXPECT_EQ(api::MessageText(overview),
            R"(slow_calls { at_ms: 1800000000000 store_id: 2 duration_us: 600000 key: "k" })");
}

TEST(CallHistory, CallsThatWaitOnPurposeOrInspectDoNotCount) {
  CalledNode node;
  for (const char* method : {"ChangeService/Watch", "LockService/Acquire", "LogService/Poll",
                             "ClusterService/GetHeatMap", "KvService/Pipeline"}) {
    node.Answer(method, 1, 9'000'000, /*code=*/1);
  }
  Survey survey;
  node.Join(&survey);
  EXPECT_EQ(api::MessageText(MapOfCalls(survey).columns(1).calls()), "");
}

TEST(HeatMemory, ASilentStoreKeepsItsPastForTheSameQuestionOnly) {
  CalledNode node;
  node.Answer("KV/Put", 50, 100);
  Survey alive;
  node.Join(&alive);
  HeatMemory memory;
  memory.Complete({}, &alive);
  const auto past_rate = [&](admin::v1::HeatMeasure measure) {
    Survey dead = alive;
    dead.stores[0].contact = SurveyedStore::Contact::kSilent;
    dead.stores[0].answer.Clear();
    admin::v1::GetHeatMapRequest request;
    request.set_measure(measure);
    memory.Complete(request, &dead);
    return MapOfCalls(dead).columns(1).calls().per_second();
  };
  EXPECT_EQ(past_rate(admin::v1::HEAT_MEASURE_UNSPECIFIED), 5);
  EXPECT_EQ(past_rate(admin::v1::HEAT_MEASURE_WRITES), 0);
  EXPECT_EQ(past_rate(admin::v1::HEAT_MEASURE_UNSPECIFIED), 5);
}

}  // namespace
}  // namespace rasputin::server
