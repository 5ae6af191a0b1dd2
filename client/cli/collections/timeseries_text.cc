// See timeseries_text.h.

#include "client/cli/collections/timeseries_text.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"

namespace rasputin::client {
namespace {

using timeseries::v1::Point;
using timeseries::v1::QueryRequest;
using timeseries::v1::QueryResponse;

constexpr std::array<const char*, 5> kFigures = {"count", "sum", "min", "max", "last"};

std::string NumberText(double number) {
  return std::isnan(number) ? "NaN" : absl::StrFormat("%.15g", number);
}

// Writes so many significant digits for people. Seconds down to a nanosecond get no exponent.
std::string DigitsText(double number, int digits) {
  const double size = std::fabs(number);
  if (size >= 1e-4 || size < 1e-9) return absl::StrFormat("%.*g", digits, number);
  const int zeros = -1 - static_cast<int>(std::floor(std::log10(size)));
  std::string text = absl::StrFormat("%.*f", zeros + digits, number);
  return text.erase(text.find_last_not_of('0') + 1);
}

std::string FigureText(double number) { return std::isnan(number) ? "-" : DigitsText(number, 15); }

// Returns NaN, which is null in JSON, for an extreme that is merely the limit of all values. A true
// value of that size would show in the sum.
double KnownExtreme(double extreme, const timeseries::v1::Histogram& values) {
  const bool is_open = std::fabs(extreme) == 0x1p64 && values.sum() / extreme < 0.5;
  return is_open ? std::nan("") : extreme;
}

std::string ErrorText(double error) {
  return std::isinf(error) ? "-" : absl::StrFormat("%.*f%%", error > 1 ? 0 : 1, error * 100);
}

std::array<std::string, kFigures.size()> FiguresOf(const Point& point,
                                                   std::string (*text)(double)) {
  const timeseries::v1::Histogram& values = point.histogram();
  return {absl::StrCat(values.count()), text(values.sum()),
          text(KnownExtreme(values.min(), values)), text(KnownExtreme(values.max(), values)),
          text(values.last())};
}

bool HasTotal(const QueryResponse& response, uint64_t series_min) {
  return std::any_of(response.points().begin(), response.points().end(),
                     [=](const Point& point) { return point.total_series() >= series_min; });
}

// Older nodes give no bounds.
Json QuantilesJson(const QueryRequest& query,
                   const google::protobuf::RepeatedField<double>& values) {
  Json json = Json::object();
  for (int i = 0; i < std::min(query.quantiles_size(), values.size()); ++i)
    json[NumberText(query.quantiles(i))] = values[i];
  return json;
}

std::string LabelValueOf(const Point& point, const std::string& label) {
  const auto found = point.labels().find(label);
  return found == point.labels().end() ? "" : found->second;
}

// OpenMetrics allows letters, digits and '_' in a name, and reserves those that begin with '_'.
std::string PlainName(std::string name) {
  for (char& letter : name) {
    if (!absl::ascii_isalnum(letter)) letter = '_';
  }
  return absl::ascii_isalpha(name[0]) ? name : "x" + name;
}

// Returns the labels of each point. Names that would become equal get further underscores.
std::vector<std::string> PlainLabels(const QueryRequest& query, const QueryResponse& response) {
  std::vector<std::string> texts(response.points_size());
  std::set<std::string> used = {"quantile"};
  for (const std::string& label : query.group_by()) {
    std::string name = PlainName(label);
    while (!used.insert(name).second) name += '_';
    for (int i = 0; i < response.points_size(); ++i) {
      const std::string value = absl::StrReplaceAll(
          LabelValueOf(response.points(i), label), {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}});
      if (!value.empty())
        absl::StrAppend(&texts[i], texts[i].empty() ? "" : ",", name, "=\"", value, "\"");
    }
  }
  return texts;
}

}  // namespace

std::string PointsTable(const QueryRequest& query, const QueryResponse& response) {
  std::vector<std::vector<std::string>> rows(1);
  for (const std::string& label : query.group_by()) rows[0].push_back(Show(label, /*hex=*/false));
  if (query.step_ms() != 0) rows[0].push_back("TIME");
  for (const char* figure : kFigures) rows[0].push_back(absl::AsciiStrToUpper(figure));
  for (const double quantile : query.quantiles())
    rows[0].push_back(absl::StrCat("P", quantile * 100));
  if (!query.quantiles().empty()) rows[0].push_back("ERROR");
  // The total of one series is its last value. The column comes last, so that no other moves.
  const bool shows_total = HasTotal(response, 2);
  if (shows_total) rows[0].push_back("TOTAL");
  for (const Point& point : response.points()) {
    std::vector<std::string>& row = rows.emplace_back();
    for (const std::string& label : query.group_by()) {
      const std::string value = LabelValueOf(point, label);
      row.push_back(value.empty() ? "-" : Show(value, /*hex=*/false));
    }
    if (query.step_ms() != 0) {
      row.push_back(absl::FormatTime("%Y-%m-%dT%H:%M:%E*SZ",
                                     absl::FromUnixMillis(static_cast<int64_t>(point.time_ms())),
                                     absl::UTCTimeZone()));
    }
    for (std::string& figure : FiguresOf(point, FigureText)) row.push_back(std::move(figure));
    for (const double value : point.quantiles()) {
      row.push_back(std::fabs(value) < 1000 ? DigitsText(value, 4)
                                            : absl::StrFormat("%.0f", value));
    }
    if (!query.quantiles().empty()) row.push_back(ErrorText(point.error()));
    if (shows_total) row.push_back(point.total_series() == 0 ? "-" : FigureText(point.total()));
  }
  return AlignedTable(rows);
}

Json PointsJson(const QueryRequest& query, const QueryResponse& response) {
  Json json;
  json["metric"] = query.metric();
  json["from_ms"] = response.from_ms();
  json["step_ms"] = response.step_ms();
  json["series"] = response.series();
  json["cells"] = response.cells();
  json["notes"] = std::vector<std::string>(response.notes().begin(), response.notes().end());
  json["points"] = Json::array();
  for (const Point& point : response.points()) {
    Json one;
    one["labels"] = Json::object();
    for (const std::string& label : query.group_by())
      one["labels"][label] = LabelValueOf(point, label);
    one["time_ms"] = point.time_ms();
    one["count"] = point.histogram().count();
    one["sum"] = point.histogram().sum();
    one["min"] = KnownExtreme(point.histogram().min(), point.histogram());
    one["max"] = KnownExtreme(point.histogram().max(), point.histogram());
    one["last"] = point.histogram().last();
    one["total"] = point.total_series() == 0 ? Json() : Json(point.total());
    one["total_series"] = point.total_series();
    one["quantiles"] = QuantilesJson(query, point.quantiles());
    one["quantile_lows"] = QuantilesJson(query, point.quantile_lows());
    one["quantile_highs"] = QuantilesJson(query, point.quantile_highs());
    one["error"] = point.error();
    json["points"].push_back(std::move(one));
  }
  return json;
}

std::string PointsOpenMetrics(const QueryRequest& query, const QueryResponse& response) {
  const std::vector<std::string> labels = PlainLabels(query, response);
  std::string text;
  std::string family;
  const auto begin = [&](const char* suffix) {
    family = absl::StrCat(PlainName(query.metric()), "_", suffix);
    absl::StrAppend(&text, "# TYPE ", family, " gauge\n");
  };
  const auto add = [&](int point, const std::string& names, const std::string& value) {
    absl::StrAppend(&text, family, names.empty() ? "" : "{" + names + "}", " ", value);
    const uint64_t time_ms = response.points(point).time_ms();
    if (query.step_ms() != 0)
      absl::StrAppendFormat(&text, " %d.%03d", time_ms / 1000, time_ms % 1000);
    text += '\n';
  };
  // The suffix `_total` would promise a counter. This comes first, because the manual of 0.2.0
  // takes the other figures from the end.
  if (HasTotal(response, 1)) begin("combined");
  for (int i = 0; i < response.points_size(); ++i) {
    const Point& point = response.points(i);
    if (point.total_series() != 0) add(i, labels[i], NumberText(point.total()));
  }
  for (size_t figure = 0; figure < kFigures.size(); ++figure) {
    begin(kFigures[figure]);
    for (int i = 0; i < response.points_size(); ++i)
      add(i, labels[i], FiguresOf(response.points(i), NumberText)[figure]);
  }
  if (!query.quantiles().empty()) begin("quantile");
  for (int q = 0; q < query.quantiles_size(); ++q) {
    for (int i = 0; i < response.points_size(); ++i) {
      add(i,
          absl::StrCat(labels[i], labels[i].empty() ? "" : ",", "quantile=\"",
                       NumberText(query.quantiles(q)), "\""),
          NumberText(response.points(i).quantiles(q)));
    }
  }
  return text + "# EOF\n";
}

}  // namespace rasputin::client
