// Judges series by conditions on their labels, and says how far a scan may skip (a skip scan).
//
// The labels of a series are sorted by name. So all series that fail a condition for the same
// beginning of their keys are neighbours, and one seek passes them. The class is not thread-safe.

#ifndef RASPUTIN_KV_TIMESERIES_SERIES_FILTER_H_
#define RASPUTIN_KV_TIMESERIES_SERIES_FILTER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace re2 {
class RE2;
}  // namespace re2

namespace rasputin::kv {

// Writes `_` for each character that Prometheus forbids, and `key_` before a leading digit.
std::string PrometheusLabelName(absl::string_view name);

// Compiles the pattern of a condition, for RE2::FullMatch. The error is INVALID_ARGUMENT.
absl::StatusOr<std::shared_ptr<const re2::RE2>> CompileLabelPattern(const std::string& pattern);

class SeriesFilter {
 public:
  using Conditions = google::protobuf::RepeatedPtrField<timeseries::v1::Condition>;
  // The texts are escaped, and lie within the key of their series.
  struct Label {
    absl::string_view name;
    absl::string_view value;
  };

  // With `prometheus_names`, a condition judges the first label that has its name, as it is or by
  // PrometheusLabelName. Without such a label, `instance` is `service.instance.id`, and `job` is
  // `service.name` behind any `service.namespace` and a slash. Samples keep their labels as they
  // are, and labels with one spelling are joined. So a series is also admitted if it would be
  // without that label, or if it has two, and the reader must judge it again. The error is
  // INVALID_ARGUMENT.
  static absl::StatusOr<SeriesFilter> Make(const Conditions& conditions,
                                           bool prometheus_names = false);

  // Takes the key of a series. If that fails a condition, `*next` becomes a key behind its rows,
  // before which no later series meets the conditions.
  bool Admits(absl::string_view series, std::string* next);
  // Serves a list of series whose labels have these escaped names, which ascend. For each condition
  // that depends on at most one of them, `visit` gets its place and a test of its escaped values.
  struct ValueTest {
    absl::FunctionRef<bool(absl::string_view value)> accepts;
    absl::string_view only;  // Unless this is empty, it accepts just this value of a label.
  };
  void ForEachTest(const std::vector<absl::string_view>& names,
                   absl::FunctionRef<void(std::optional<size_t> name, ValueTest test)> visit);
  bool empty() const { return tests_.empty(); }
  size_t size() const { return tests_.size(); }
  // Returns a label of the series of the last call. A missing one has the escaped empty value.
  absl::string_view ValueOf(absl::string_view escaped_name) const;
  // The work of that call besides reading the key, in the steps of a page.
  uint64_t steps() const { return steps_; }

 private:
  struct Test {
    bool Accepts(absl::string_view escaped) const;
    // Returns a beginning of values after `escaped`, before which none is accepted.
    std::string NextValue(absl::string_view escaped) const;

    std::string name;
    std::string last_name;  // Labels with greater names do not affect the result. Both are escaped.
    bool is_job = false;
    std::set<std::string, std::less<>> values;
    std::shared_ptr<const re2::RE2> pattern;
    // All matches of `pattern` lie between these texts, unless the second is empty.
    std::string least_match;
    std::string greatest_match;
    bool negated = false;
  };

  static absl::Status SetPattern(const std::string& pattern, Test* test);
  const Label* Find(const Test& test, size_t first = 0);
  // `label` is the result of Find.
  bool Passes(const Test& test, const Label* label);
  std::string DerivedJob() const;

  bool prometheus_names_ = false;
  std::vector<Test> tests_;
  std::vector<Label> labels_;
  uint64_t steps_ = 0;
  // For each place of a label, the last name there and its spelling. Neighbours mostly agree.
  std::vector<std::pair<std::string, std::string>> spellings_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SERIES_FILTER_H_
