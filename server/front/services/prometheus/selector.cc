// See selector.h.

#include "server/front/services/prometheus/selector.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "api/text/utf8.h"
#include "api/timeseries/series.h"
#include "kv/timeseries/levels.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "server/front/services/prometheus/metric_names.h"
#include "server/front/services/timeseries/otlp_labels.h"

namespace rasputin::server {
namespace {

using prometheus::LabelMatcher;

constexpr int kMatchersMax = 64;
// The quantiles of a summary are stored as a gauge whose name ends so.
constexpr absl::string_view kQuantileSuffix = ".quantile";

// Prometheus asks for the extremes of 64 bits if its user names no time.
uint64_t CellTime(int64_t time_ms) {
  return std::min<uint64_t>(std::max<int64_t>(time_ms, 0), kv::kCellTimeMaxMs);
}

timeseries::v1::Condition ConditionOf(const LabelMatcher& matcher) {
  timeseries::v1::Condition condition;
  condition.set_label(matcher.name());
  condition.set_negated(matcher.type() == LabelMatcher::NEQ || matcher.type() == LabelMatcher::NRE);
  if (matcher.type() < LabelMatcher::RE || matcher.value().empty()) {
    condition.add_values(matcher.value());
  } else {
    condition.set_pattern(matcher.value());
  }
  return condition;
}

// Returns letters and digits with which all matches of a pattern begin.
absl::string_view SureBeginning(absl::string_view pattern) {
  if (absl::StrContains(pattern, '|')) return "";
  size_t size = 0;
  while (size < pattern.size() && absl::ascii_isalnum(pattern[size])) ++size;
  const bool last_is_sure = size == pattern.size() || pattern[size] == '_' || pattern[size] == '.';
  return pattern.substr(0, last_is_sure || size == 0 ? size : size - 1);
}

}  // namespace

absl::StatusOr<Selector> Selector::Make(const prometheus::Query& query, bool has_old_names) {
  if (query.matchers_size() > kMatchersMax) {
    return absl::InvalidArgumentError(absl::StrCat("a query has ", query.matchers_size(),
                                                   " matchers: use at most ", kMatchersMax));
  }
  Selector selector;
  selector.has_old_names_ = has_old_names;
  selector.window_ = {CellTime(query.start_timestamp_ms()), CellTime(query.end_timestamp_ms()),
                      CellTime(query.hints().range_ms()), query.hints().func()};
  kv::SeriesFilter::Conditions of_names;
  for (const LabelMatcher& matcher : query.matchers()) {
    if (!LabelMatcher::Type_IsValid(matcher.type()) || matcher.name().empty() ||
        !api::IsUtf8(matcher.name()) || !api::IsUtf8(matcher.value())) {
      return absl::InvalidArgumentError(
          "give each matcher one of the four types and a name, and write it in UTF-8");
    }
    *selector.conditions_.Add() = ConditionOf(matcher);
    if (matcher.name() != kNameLabel) continue;
    *of_names.Add() = ConditionOf(matcher);
    if (matcher.type() == LabelMatcher::EQ) {
      selector.name_ = matcher.value();
      selector.prefixes_ = MetricPrefixes(matcher.value(), /*is_whole=*/true);
    } else if (matcher.type() == LabelMatcher::RE && !selector.name_.has_value()) {
      selector.prefixes_ = MetricPrefixes(SureBeginning(matcher.value()), /*is_whole=*/false);
    }
  }
  absl::StatusOr<kv::SeriesFilter> all = kv::SeriesFilter::Make(selector.conditions_);
  if (!all.ok()) return all.status();
  selector.all_ = *std::move(all);
  selector.names_ = *kv::SeriesFilter::Make(of_names);
  return selector;
}

bool Selector::MayHave(const std::string& metric, api::MetricKind kind, absl::string_view unit) {
  using Kind = api::MetricKind;
  if (AdmitsName(metric) || (has_old_names_ && AdmitsName(OldMetricName(metric)))) return true;
  // The series of one metric may differ in kind and unit.
  const std::string stem =
      PrometheusMetricName(absl::StripSuffix(metric, kQuantileSuffix), Kind::kUnknown, "");
  if (name_.has_value() && absl::StartsWith(*name_ + "_", stem + "_")) return true;
  if (kind == Kind::kSample) return false;
  for (const absl::string_view some_unit : {unit, absl::string_view()}) {
    const std::string plain = PrometheusMetricName(metric, Kind::kUnknown, some_unit);
    for (const std::string& name : {plain, plain + "_bucket", plain + "_count", plain + "_sum",
                                    PrometheusMetricName(metric, Kind::kCounter, some_unit),
                                    NameOf(metric, Kind::kGauge, some_unit, {{"quantile", "1"}})}) {
      if (AdmitsName(name)) return true;
    }
  }
  return false;
}

kv::SeriesFilter::Conditions Selector::ConditionsFor(const std::string& metric) const {
  kv::SeriesFilter::Conditions conditions;
  for (const timeseries::v1::Condition& condition : conditions_) {
    const std::string& label = condition.label();
    // The series of buckets have another name than their histogram.
    const bool is_made_here = absl::EndsWith(label, kNameLabel) ||
                              absl::EndsWith(label, kStreamLabel) || label == "exported_le" ||
                              (label == kBoundLabel && name_ != metric);
    if (!is_made_here) *conditions.Add() = condition;
  }
  return conditions;
}

std::string Selector::NameOf(absl::string_view metric, api::MetricKind kind, absl::string_view unit,
                             const LabelSet& stored) {
  const bool is_gauge = kind == api::MetricKind::kGauge;
  std::string released =
      PrometheusMetricName(metric, kind, is_gauge && unit == kCountedUnit ? "1" : unit);
  const bool is_quantile =
      is_gauge && stored.count("quantile") != 0 && absl::ConsumeSuffix(&metric, kQuantileSuffix);
  if (!is_quantile && !(is_gauge && unit == kCountedUnit)) return released;
  std::string name = PrometheusMetricName(metric, api::MetricKind::kUnknown, unit);
  return AdmitsName(name) ? name : released;
}

std::string Selector::SampleKey(const std::string& series) {
  absl::string_view rest = series;
  std::string metric = api::Unescaped(api::TakeEscaped(&rest));
  LabelSet labels = StoredLabels(series);
  if (has_old_names_) {
    metric = OldMetricName(metric);
    labels = SpellLabelNames(labels);
  }
  ImposeLabel(kNameLabel, std::move(metric), &labels);
  std::string key = LabelSetKey(labels);
  return Admits(key) ? key : "";
}

bool Selector::AdmitsName(const std::string& name) {
  std::string next;
  return names_.Admits(LabelSetKey({{kNameLabel, name}}), &next);
}

bool Selector::Admits(absl::string_view key) {
  std::string next;
  return all_.Admits(key, &next);
}

}  // namespace rasputin::server
