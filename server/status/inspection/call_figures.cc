// See call_figures.h.

#include "server/status/inspection/call_figures.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <map>
#include <numeric>
#include <utility>
#include <vector>

#include "server/front/heat/window.h"
#include "server/loop/intake/slow_calls.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {
namespace {

constexpr size_t kSlowCallsShownMax = 20;
// A wrong clock is corrected by whole steps, so that a call keeps its time from survey to survey.
constexpr int64_t kClockStepMs = 10'000;

// Sorts the calls, the slowest first, and keeps the first few.
void KeepSlowest(std::vector<admin::v1::SlowCall>* calls) {
  std::stable_sort(calls->begin(), calls->end(), [](const auto& one, const auto& other) {
    return one.duration_us() > other.duration_us();
  });
  calls->resize(std::min(kSlowCallsShownMax, calls->size()));
}

struct ClusterCalls {
  void Add(const inspection::v1::CallCounts& counts) {
    for (int i = 0; i < std::min(counts.buckets_size(), Histogram::kBuckets + 1); ++i) {
      buckets[i] += static_cast<double>(counts.buckets(i));
    }
    errors += static_cast<double>(counts.errors());
  }

  double count() const { return std::accumulate(buckets.begin(), buckets.end(), 0.0); }

  // Interpolates within the bucket, as Prometheus does.
  uint64_t QuantileUs(double share) const {
    double rank = share * count();
    for (int i = 0; i <= Histogram::kBuckets; rank -= buckets[i++]) {
      if (buckets[i] == 0 || rank > buckets[i]) continue;
      return std::llround(std::ldexp(1 + rank / buckets[i], i - 1));
    }
    return 0;
  }

  std::array<double, Histogram::kBuckets + 1> buckets{};
  double errors = 0;
};

}  // namespace

void ReportSlowCalls(const inspection::v1::InspectRequest& request, int64_t now_ms,
                     std::vector<admin::v1::SlowCall> newest,
                     inspection::v1::InspectResponse* response) {
  if (request.now_ms() > uint64_t{1} << 60) return;
  const int64_t offset_ms = heat_map::RoundDown(
      static_cast<int64_t>(request.now_ms()) - now_ms + kClockStepMs / 2, kClockStepMs);
  for (admin::v1::SlowCall& call : newest) call.set_at_ms(call.at_ms() + offset_ms);
  if (response->has_activity()) {
    newest.resize(std::min<size_t>(newest.size(), request.slow_calls_max()));
    response->mutable_activity()->mutable_slow_calls()->Add(newest.begin(), newest.end());
  } else if (response->has_calls()) {
    const int64_t start_ms = heat_map::WindowOf(request.heat(), request.now_ms()).start_ms;
    std::erase_if(newest, [start_ms](const admin::v1::SlowCall& call) {
      return static_cast<int64_t>(call.at_ms()) < start_ms;
    });
    KeepSlowest(&newest);
    for (admin::v1::SlowCall& call : newest) RemoveKeyOfSlowCall(&call);
    response->mutable_calls()->mutable_slowest()->Add(newest.begin(), newest.end());
  }
}

void AddSlowCalls(const Survey& survey, size_t max, admin::v1::GetOverviewResponse* overview) {
  std::vector<std::pair<const admin::v1::SlowCall*, uint64_t>> calls;
  for (const SurveyedStore& store : survey.stores) {
    for (const admin::v1::SlowCall& call : store.answer.activity().slow_calls()) {
      calls.emplace_back(&call, store.id());
    }
  }
  std::stable_sort(calls.begin(), calls.end(), [](const auto& one, const auto& other) {
    return one.first->at_ms() > other.first->at_ms();
  });
  calls.resize(std::min(max, calls.size()));
  for (const auto& [call, store] : calls) {
    admin::v1::SlowCall* listed = overview->add_slow_calls();
    *listed = *call;
    listed->set_store_id(store);
  }
}

void AddCallFigures(const Survey& survey, admin::v1::GetHeatMapResponse* map) {
  uint64_t since_ms = UINT64_MAX;
  uint64_t until_ms = 0;
  std::map<uint64_t, ClusterCalls> sums;
  std::vector<admin::v1::SlowCall> slowest;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answer.has_calls()) continue;
    const inspection::v1::CallReport& report = store.answer.calls();
    since_ms = std::min(since_ms, report.since_ms());
    until_ms = std::max(until_ms, report.until_ms());
    for (const auto& counts : report.columns()) sums[counts.start_ms()].Add(counts);
    for (const admin::v1::SlowCall& call : report.slowest()) {
      if (map->columns().empty() || call.at_ms() < map->columns(0).start_ms()) continue;
      slowest.emplace_back(call).set_store_id(store.id());
    }
  }
  for (admin::v1::HeatColumn& column : *map->mutable_columns()) {
    // All stores divide by the same time. Otherwise clients that moved would count twice.
    const uint64_t start_ms = std::max(since_ms, column.start_ms());
    const uint64_t end_ms =
        std::min(until_ms, column.start_ms() + uint64_t{1000} * map->column_seconds());
    if (end_ms <= start_ms) continue;
    const double seconds = std::max(1.0, static_cast<double>(end_ms - start_ms) / 1000);
    const ClusterCalls& sum = sums[column.start_ms()];
    admin::v1::CallFigures* figures = column.mutable_calls();
    figures->set_per_second(sum.count() / seconds);
    figures->set_errors_per_second(sum.errors / seconds);
    figures->set_p50_us(sum.QuantileUs(0.5));
    figures->set_p99_us(sum.QuantileUs(0.99));
  }
  KeepSlowest(&slowest);
  for (admin::v1::SlowCall& call : slowest) *map->add_slowest_calls() = std::move(call);
}

}  // namespace rasputin::server
