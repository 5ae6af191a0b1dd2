// See joined_metrics.h.

#include "server/node/supervisor/joined_metrics.h"

#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {
namespace {

struct MetricFamily {
  uint32_t described_by = 0;  // The comments of this store's page are kept.
  std::string comments;
  std::string series;
};

void AppendSeries(absl::string_view line, uint32_t number, std::string* text) {
  const size_t name_ends = line.find_first_of("{ ");
  if (name_ends == absl::string_view::npos) return;
  const bool has_labels = line[name_ends] == '{';
  const absl::string_view rest = line.substr(name_ends + (has_labels ? 1 : 0));
  const char* separator = !has_labels ? "}" : absl::StartsWith(rest, "}") ? "" : ",";
  absl::StrAppend(text, line.substr(0, name_ends), "{store_number=\"", number, "\"", separator,
                  rest, "\n");
}

std::string DescribeGauge(absl::string_view name, absl::string_view help) {
  return absl::StrCat("# HELP ", name, " ", help, "\n# TYPE ", name, " gauge\n");
}

}  // namespace

std::string JoinMetrics(const std::map<uint32_t, std::optional<std::string>>& pages) {
  std::string text =
      DescribeGauge("rasputin_store_up",
                    "1 while the store answers. Only a node with several stores has this metric.");
  std::map<absl::string_view, MetricFamily> families;
  for (const auto& [number, page] : pages) {
    AppendSeries(absl::StrCat("rasputin_store_up", page.has_value() ? " 1" : " 0"), number, &text);
    if (!page.has_value()) continue;
    MetricFamily* family = &families[""];
    for (const absl::string_view line : absl::StrSplit(*page, '\n', absl::SkipEmpty())) {
      if (line[0] != '#') {
        AppendSeries(line, number, &family->series);
        continue;
      }
      const std::vector<absl::string_view> words = absl::StrSplit(line, absl::MaxSplits(' ', 3));
      if (words.size() < 3 || (words[1] != "HELP" && words[1] != "TYPE")) continue;
      family = &families[words[2]];
      if (family->described_by == 0) family->described_by = number;
      if (family->described_by == number) absl::StrAppend(&family->comments, line, "\n");
    }
  }
  for (const auto& [name, family] : families) {
    absl::StrAppend(&text, family.comments, family.series);
  }
  return text;
}

}  // namespace rasputin::server
