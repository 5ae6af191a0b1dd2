// See series_problems.h.

#include "server/status/inspection/series_problems.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "server/front/ports/value_sketch.h"
#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

constexpr size_t kMetricsNamedMax = 10;
// Fewer samples take too little of a replica's time for a warning.
constexpr uint64_t kShownBypassesPerSecond = 1000;

// What the ranges of one metric have said.
struct CrowdedMetric {
  void Add(const inspection::v1::LargeMetric& part) {
    collection = part.collection();
    name = part.metric();
    series = std::max(series, part.series());
    series_max = std::min(series_max, part.series_max());
    for (const inspection::v1::LargeMetric::Label& one : part.labels()) {
      ValueSketch& sketch = sketches[one.name()];
      for (const uint32_t hash : one.hashes()) sketch.AddHash(hash);
      if (sketch.Estimate() <= values) continue;
      label = one.name();
      values = sketch.Estimate();
    }
  }

  std::string collection;
  std::string name;
  uint64_t series = 0;
  uint64_t series_max = ~uint64_t{0};
  std::map<std::string, ValueSketch> sketches;
  std::string label;  // It has most values.
  uint64_t values = 0;
};

// A shell takes the result as one word.
std::string InQuotes(const std::string& text) {
  return absl::StrCat("'", absl::StrReplaceAll(ToUtf8(text), {{"'", "'\\''"}}), "'");
}

void AddDetails(const CrowdedMetric& metric, admin::v1::Problem* problem) {
  std::string text =
      absl::StrCat("Metric ", InQuotes(metric.name), " in collection ", InQuotes(metric.collection),
                   " has ", metric.series, " live series, and may have ", metric.series_max, ".");
  if (metric.values == 0) return problem->add_details(text);
  problem->add_details(absl::StrCat(text, " Its label ", InQuotes(metric.label), " has about ",
                                    std::min(metric.values, metric.series),
                                    " values. This deletes the series that have the label:"));
  problem->add_details(
      absl::StrCat("  rasputin metrics delete --collection=", InQuotes(metric.collection),
                   " --label=", InQuotes(metric.label + "!="),
                   absl::StartsWith(metric.name, "-") ? " -- " : " ", InQuotes(metric.name)));
}

void ReportMetrics(const char* id, const char* one, const char* several,
                   std::vector<const CrowdedMetric*> metrics, Problems* problems) {
  if (metrics.empty()) return;
  std::stable_sort(metrics.begin(), metrics.end(),
                   [](const auto* a, const auto* b) { return a->series > b->series; });
  admin::v1::Problem problem =
      MakeProblem(id, 0, metrics.size() == 1 ? one : absl::StrCat(metrics.size(), several));
  metrics.resize(std::min(metrics.size(), kMetricsNamedMax));
  for (const CrowdedMetric* metric : metrics) AddDetails(*metric, &problem);
  problems->push_back(std::move(problem));
}

void ReportJournals(const Survey& survey, Problems* problems) {
  std::map<std::string, inspection::v1::SlowJournal> sums;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    for (const inspection::v1::SlowJournal& one : store.answer.health().store().slow_journals()) {
      inspection::v1::SlowJournal& sum = sums[one.collection()];
      sum.set_bypasses_per_second(sum.bypasses_per_second() + one.bypasses_per_second());
      sum.set_waiting_seconds(std::max(sum.waiting_seconds(), one.waiting_seconds()));
    }
  }
  std::erase_if(sums, [](const auto& entry) {
    return entry.second.waiting_seconds() == 0 &&
           entry.second.bypasses_per_second() < kShownBypassesPerSecond;
  });
  if (sums.empty()) return;
  admin::v1::Problem problem = MakeProblem(
      "samples-slow", 0, "Samples of Prometheus cannot take the fast way through their journal.");
  size_t left = kMetricsNamedMax;
  bool is_stalled = false;
  bool is_bypassed = false;
  for (const auto& [collection, sum] : sums) {
    if (left-- == 0) break;
    if (sum.waiting_seconds() != 0) {
      is_stalled = true;
      problem.add_details(absl::StrCat("Collection ", InQuotes(collection),
                                       " has not moved samples into their series for ",
                                       sum.waiting_seconds(), " s."));
    }
    if (sum.bypasses_per_second() < kShownBypassesPerSecond) continue;
    is_bypassed = true;
    problem.add_details(
        absl::StrCat("Collection ", InQuotes(collection), " writes ", sum.bypasses_per_second(),
                     " samples a second one by one, because it has --history, a snapshot or a "
                     "subscriber. This lists the holds:"));
    problem.add_details(absl::StrCat("  rasputin collection holds ", InQuotes(collection)));
  }
  if (is_stalled) AddAdvice("samples-slow/stalled", &problem);
  if (is_bypassed) AddAdvice("samples-slow/bypassed", &problem);
  problems->push_back(std::move(problem));
}

}  // namespace

void FindSeriesProblems(const Survey& survey, Problems* problems) {
  ReportJournals(survey, problems);
  std::map<std::pair<std::string, std::string>, CrowdedMetric> metrics;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    for (const inspection::v1::LargeMetric& part : store.answer.health().store().large_metrics())
      metrics[{part.collection(), part.metric()}].Add(part);
  }
  std::vector<const CrowdedMetric*> full;
  std::vector<const CrowdedMetric*> growing;
  for (const auto& [key, metric] : metrics) {
    const SeriesWarning warning(metric.series_max);
    if (metric.series >= metric.series_max) {
      full.push_back(&metric);
    } else if (metric.series >= warning.series || metric.values >= warning.values) {
      growing.push_back(&metric);
    }
  }
  ReportMetrics("metric-at-series-limit", "A metric gets no new series, because it has too many.",
                " metrics get no new series, because they have too many.", full, problems);
  ReportMetrics("metric-many-series", "A metric has very many series, and may reach its limit.",
                " metrics have very many series, and may reach their limit.", growing, problems);
}

}  // namespace rasputin::server
