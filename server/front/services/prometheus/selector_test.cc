// Checks under which names a query finds what is stored.

#include "server/front/services/prometheus/selector.h"

#include <gtest/gtest.h>

#include <string>

#include "api/timeseries/series.h"
#include "server/front/services/timeseries/otlp_labels.h"

namespace rasputin::server {
namespace {

Selector SelectorOfNames(const std::string& pattern, bool has_old_names = false) {
  prometheus::Query query;
  prometheus::LabelMatcher* const matcher = query.add_matchers();
  matcher->set_name(kNameLabel);
  matcher->set_type(prometheus::LabelMatcher::RE);
  matcher->set_value(pattern);
  return *Selector::Make(query, has_old_names);
}

TEST(Selector, AReleasedNameAnswersIfThatOfPrometheusIsNotSelected) {
  const struct {
    const char* metric;
    const char* unit;
    const char* pattern;
    const char* name;
  } cases[] = {{"gc.quantile", "s", "gc.*", "gc_seconds"},
               {"gc.quantile", "s", "gc_seconds", "gc_seconds"},
               {"gc.quantile", "s", "gc_quant.*", "gc_quantile_seconds"},
               {"gc.quantile", "1", ".+", "gc"},
               {"open", kCountedUnit, ".+", "open"},
               {"open", kCountedUnit, "open_ratio", "open_ratio"},
               {"use", "1", ".+", "use_ratio"}};
  for (const auto& one : cases) {
    Selector selector = SelectorOfNames(one.pattern);
    EXPECT_TRUE(selector.MayHave(one.metric, api::MetricKind::kGauge, one.unit)) << one.name;
    EXPECT_EQ(selector.NameOf(one.metric, api::MetricKind::kGauge, one.unit, {{"quantile", "1"}}),
              one.name);
  }
  EXPECT_EQ(SelectorOfNames(".+").NameOf("a.quantile", api::MetricKind::kGauge, "", {}),
            "a_quantile");
}

TEST(Selector, OnlyPrometheus2GetsUnderscoresInTheNamesOfSamples) {
  api::LabelViews labels = {{"_own", "1"}, {"größe.x", "2"}};
  const std::string series = *api::SeriesKey("a..b:c", &labels);
  EXPECT_EQ(StoredLabels(SelectorOfNames(".+").SampleKey(series)),
            (LabelSet{{kNameLabel, "a..b:c"}, {"_own", "1"}, {"größe.x", "2"}}));
  Selector old = SelectorOfNames("a__b:c", /*has_old_names=*/true);
  EXPECT_TRUE(old.MayHave("a..b:c", api::MetricKind::kSample, ""));
  EXPECT_EQ(StoredLabels(old.SampleKey(series)),
            (LabelSet{{kNameLabel, "a__b:c"}, {"_own", "1"}, {"gr__e_x", "2"}}));
  EXPECT_EQ(SelectorOfNames("a__b:c").SampleKey(series), "");
}

}  // namespace
}  // namespace rasputin::server
