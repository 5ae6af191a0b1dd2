// See timeseries_text.h.

#include "client/cli/commands/collections/timeseries_text.h"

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

// Writes this many significant digits for people. Seconds down to a nanosecond get no exponent.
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

// These are the figures behind the count.
std::array<double, kFigures.size() - 1> FiguresOf(const Point& point) {
  const timeseries::v1::Histogram& values = point.histogram();
  return {values.sum(), KnownExtreme(values.min(), values), KnownExtreme(values.max(), values),
          values.last()};
}

bool HasTotal(const QueryResponse& response, uint64_t series_min) {
  return std::any_of(response.points().begin(), response.points().end(),
                     [=](const Point& point) { return point.total_series() >= series_min; });
}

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

Columns PointColumns(const QueryRequest& query, const Point& point, bool shows_total) {
  Columns columns;
  Json labels = Json::object();
  for (const std::string& label : query.group_by()) {
    const std::string value = LabelValueOf(point, label);
    labels[label] = value;
    columns.Cell(Show(label, /*hex=*/false), OrDash(Show(value, /*hex=*/false)));
  }
  const absl::Time time = absl::FromUnixMillis(static_cast<int64_t>(point.time_ms()));
  columns.Field("labels", labels)
      .Add(query.step_ms() != 0 ? "TIME" : "", "time_ms", point.time_ms(),
           absl::FormatTime("%Y-%m-%dT%H:%M:%E*SZ", time, absl::UTCTimeZone()))
      .Add("COUNT", "count", point.histogram().count());
  for (size_t i = 1; i < kFigures.size(); ++i) {
    const double value = FiguresOf(point)[i - 1];
    columns.Add(absl::AsciiStrToUpper(kFigures[i]), kFigures[i], value, FigureText(value));
  }
  for (int i = 0; i < std::min(query.quantiles_size(), point.quantiles_size()); ++i) {
    const double value = point.quantiles(i);
    columns.Cell(absl::StrCat("P", query.quantiles(i) * 100),
                 std::fabs(value) < 1000 ? DigitsText(value, 4) : absl::StrFormat("%.0f", value));
  }
  const double total = point.total_series() == 0 ? std::nan("") : point.total();
  columns.Field("total", total)
      .Field("total_series", point.total_series())
      .Field("quantiles", QuantilesJson(query, point.quantiles()))
      .Field("quantile_lows", QuantilesJson(query, point.quantile_lows()))
      .Field("quantile_highs", QuantilesJson(query, point.quantile_highs()))
      .Add(query.quantiles().empty() ? "" : "ERROR", "error", point.error(),
           ErrorText(point.error()));
  // This column comes last, so that no other moves.
  return shows_total ? columns.Cell("TOTAL", FigureText(total)) : columns;
}

}  // namespace

Printout PointsOf(const QueryRequest& query, const QueryResponse& response) {
  const bool shows_total = HasTotal(response, 2);  // The total of one series is its last value.
  std::vector<Columns> rows;
  for (const Point& one : response.points()) rows.push_back(PointColumns(query, one, shows_total));
  Printout points = TableOf(std::move(rows));
  Json json = {{"metric", query.metric()},        {"from_ms", response.from_ms()},
               {"step_ms", response.step_ms()},   {"series", response.series()},
               {"cells", response.cells()},       {"notes", response.notes()},
               {"points", std::move(points.json)}};
  return {std::move(json), std::move(points.text)};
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
  // The suffix `_total` would promise a counter. This comes first, because scripts may take the
  // other figures from the end.
  if (HasTotal(response, 1)) begin("combined");
  for (int i = 0; i < response.points_size(); ++i) {
    const Point& point = response.points(i);
    if (point.total_series() != 0) add(i, labels[i], NumberText(point.total()));
  }
  for (size_t figure = 0; figure < kFigures.size(); ++figure) {
    begin(kFigures[figure]);
    for (int i = 0; i < response.points_size(); ++i)
      add(i, labels[i],
          figure == 0 ? absl::StrCat(response.points(i).histogram().count())
                      : NumberText(FiguresOf(response.points(i))[figure - 1]));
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
