// See metric_names.h.

#include "server/front/services/prometheus/metric_names.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/timeseries/series_filter.h"

namespace rasputin::server {
namespace {

using Words = std::vector<std::string>;
using UnitWords = std::initializer_list<std::pair<absl::string_view, absl::string_view>>;

Words WordsOf(absl::string_view text) {
  Words words;
  bool is_open = false;
  for (const char sign : text) {
    const bool belongs = absl::ascii_isalnum(sign) || sign == ':';
    if (belongs && !is_open) words.emplace_back();
    if (belongs) words.back().push_back(sign);
    is_open = belongs;
  }
  return words;
}

// An annotation such as {request} is no unit.
std::string UnitWord(absl::string_view symbol, UnitWords known) {
  symbol = absl::StripAsciiWhitespace(symbol);
  if (symbol.find_first_of("{}") != absl::string_view::npos) return "";
  for (const auto& [short_form, word] : known) {
    if (symbol == short_form) return std::string(word);
  }
  return absl::StrJoin(WordsOf(symbol), "_");
}

void AppendUnit(absl::string_view unit, Words* words) {
  const size_t slash = std::min(unit.find('/'), unit.size());
  const std::string main =
      UnitWord(unit.substr(0, slash), {{"ns", "nanoseconds"},  {"us", "microseconds"},
                                       {"ms", "milliseconds"}, {"s", "seconds"},
                                       {"min", "minutes"},     {"h", "hours"},
                                       {"d", "days"},          {"By", "bytes"},
                                       {"KBy", "kilobytes"},   {"MBy", "megabytes"},
                                       {"GBy", "gigabytes"},   {"TBy", "terabytes"},
                                       {"KiBy", "kibibytes"},  {"MiBy", "mebibytes"},
                                       {"GiBy", "gibibytes"},  {"TiBy", "tibibytes"},
                                       {"A", "amperes"},       {"Cel", "celsius"},
                                       {"g", "grams"},         {"Hz", "hertz"},
                                       {"J", "joules"},        {"m", "meters"},
                                       {"V", "volts"},         {"W", "watts"},
                                       {"%", "percent"},       {"1", ""}});
  if (!main.empty() && std::find(words->begin(), words->end(), main) == words->end())
    words->push_back(main);
  if (slash == unit.size()) return;
  const std::string per = UnitWord(unit.substr(slash + 1), {{"s", "second"},
                                                            {"m", "minute"},
                                                            {"h", "hour"},
                                                            {"d", "day"},
                                                            {"w", "week"},
                                                            {"mo", "month"},
                                                            {"y", "year"}});
  if (!per.empty()) words->push_back("per_" + per);
}

void MoveToEnd(const std::string& word, Words* words) {
  words->erase(std::remove(words->begin(), words->end(), word), words->end());
  words->push_back(word);
}

}  // namespace

std::string PrometheusMetricName(absl::string_view metric, api::MetricKind kind,
                                 absl::string_view unit) {
  Words words = WordsOf(metric);
  AppendUnit(unit, &words);
  if (kind == api::MetricKind::kCounter) MoveToEnd("total", &words);
  if (kind == api::MetricKind::kGauge && unit == "1") MoveToEnd("ratio", &words);
  const std::string name = absl::StrJoin(words, "_");
  const bool begins_well = !name.empty() && !metric.empty() && !absl::ascii_isdigit(name[0]) &&
                           (absl::ascii_isalpha(metric[0]) || metric[0] == ':');
  return begins_well ? name : "_" + name;
}

std::string OldMetricName(absl::string_view metric) {
  std::string name = !metric.empty() && absl::ascii_isdigit(metric[0]) ? "_" : "";
  for (const char byte : metric) {
    const bool continues_character = (static_cast<uint8_t>(byte) & 0xc0) == 0x80;
    if (!continues_character) name.push_back(absl::ascii_isalnum(byte) || byte == ':' ? byte : '_');
  }
  return name;
}

std::vector<std::string> MetricPrefixes(absl::string_view beginning, bool is_whole) {
  if (beginning.empty() || !absl::ascii_isalpha(beginning[0])) return {""};
  const std::string first(
      beginning.begin(), std::find_if_not(beginning.begin(), beginning.end(), absl::ascii_isalnum));
  std::vector<std::string> prefixes = {first};
  // These words may have moved from the beginning to the end.
  for (const std::string word : {"ratio", "total"}) {
    if ((is_whole && !absl::EndsWith(beginning, word)) || absl::StartsWith(word, first)) continue;
    if (absl::StartsWith(first, word)) prefixes.erase(prefixes.begin());
    prefixes.push_back(word);
  }
  return prefixes;
}

LabelSet StoredLabels(absl::string_view series) {
  LabelSet labels;
  api::TakeEscaped(&series);
  api::ForEachLabel(series, [&labels](absl::string_view name, absl::string_view value) {
    labels.emplace_hint(labels.end(), api::Unescaped(name), api::Unescaped(value));
  });
  return labels;
}

LabelSet SpellLabelNames(const LabelSet& stored) {
  LabelSet labels;
  for (const auto& [name, value] : stored) {
    std::string& joined = labels[kv::PrometheusLabelName(name)];
    absl::StrAppend(&joined, joined.empty() ? "" : ";", value);
  }
  return labels;
}

LabelSet SpellLabels(const LabelSet& stored) {
  LabelSet labels = SpellLabelNames(stored);
  if (const auto id = stored.find("service.instance.id"); id != stored.end())
    labels.emplace("instance", id->second);
  if (const auto service = stored.find("service.name"); service != stored.end()) {
    const auto space = stored.find("service.namespace");
    labels.emplace("job", (space == stored.end() ? "" : space->second + "/") + service->second);
  }
  return labels;
}

void ImposeLabel(const std::string& name, std::string value, LabelSet* labels) {
  std::string before = std::exchange((*labels)[name], std::move(value));
  if (!before.empty()) (*labels)["exported_" + name] = std::move(before);
}

std::string LabelSetKey(const LabelSet& labels) {
  std::string key = kv::ItemKey("m");
  for (const auto& [name, value] : labels)
    absl::StrAppend(&key, kv::ItemKey(name), kv::ItemKey(value));
  return key + kv::ItemKey("");
}

std::string BoundText(double bound) {
  if (std::isinf(bound)) return bound > 0 ? "+Inf" : "-Inf";
  std::array<char, 400> text{};  // The longest has 327 signs.
  return {
      text.data(),
      std::to_chars(text.data(), text.data() + text.size(), bound, std::chars_format::fixed).ptr};
}

}  // namespace rasputin::server
