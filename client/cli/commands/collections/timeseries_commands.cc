// The commands `metrics record`, `query` and `series`.
//
// timeseries_text.h prints the points.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/series.h"
#include "api/timeseries/value_counter.h"
#include "client/cli/commands/collections/label_flags.h"
#include "client/cli/commands/collections/timeseries_text.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/async_flags.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/line_reader.h"
#include "client/cli/context/text_input.h"
#include "client/cli/context/time_flags.h"
#include "client/cli/output/output.h"
#include "client/timeseries.h"
#include "client/versions.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client {
namespace {

using timeseries::v1::QueryRequest;
using timeseries::v1::RecordRequest;

constexpr size_t kLineBytesMax = 512;

absl::Status Wrong(absl::string_view rule, const std::string& typed) {
  return absl::InvalidArgumentError(
      absl::StrCat(rule, ", not '", ShowShort(typed, /*hex=*/false, 80), "'"));
}

// Returns the parts between commas in all values of a flag, each once.
std::vector<std::string> ListFlag(const CommandLine& line, const std::string& flag) {
  std::vector<std::string> parts;
  for (std::string part : SplitList(absl::StrJoin(line.Texts(flag), ","))) {
    absl::StripAsciiWhitespace(&part);
    if (std::find(parts.begin(), parts.end(), part) == parts.end()) parts.push_back(part);
  }
  return parts;
}

// Returns milliseconds since 1970, or 0 if the flag is not given.
absl::StatusOr<uint64_t> TimeFlag(const CommandLine& line, const std::string& flag) {
  const absl::StatusOr<uint64_t> version = VersionFlag(line, flag, Context::NowMs());
  if (version.ok()) return *version / VersionAtMs(1);
  return Wrong(absl::StrCat("flag --", flag,
                            " must be a time after 2001 with its zone like 2026-03-01T12:00:00Z, "
                            "a date like 2026-03-01, now, or a time ago like -5m"),
               line.Text(flag));
}

absl::Status AddValue(const std::string& text, api::ValueCounter* values) {
  double value = 0;
  if (text.size() > kLineBytesMax || !absl::SimpleAtod(text, &value) || !api::IsRecordable(value)) {
    return absl::InvalidArgumentError(
        "a value must be one number like 4200 or 0.25, between -2^64 and 2^64, with a decimal "
        "point and without commas, units or quotes");
  }
  values->Add(value, 0);
  return absl::OkStatus();
}

absl::Status ReadValues(const Context& context, api::ValueCounter* values) {
  const auto input = TextInput::Open(context.streams.in, context.line.Text("encoding"));
  if (!input.ok()) return input.status();
  LineReader lines(input->get(), kLineBytesMax);
  for (std::string text; lines.Next(&text);) {
    if (!lines.too_long() && absl::StripAsciiWhitespace(text).empty()) continue;
    if (text.find('\0') != std::string::npos) {
      return absl::InvalidArgumentError(absl::StrCat(
          "line ", lines.number(),
          ": it has a zero byte: say --encoding UTF-16LE for such text; nothing was recorded"));
    }
    if (const absl::Status status = AddValue(lines.too_long() ? "" : text, values); !status.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("line ", lines.number(), ": ", status.message(), "; nothing was recorded"));
    }
  }
  if (!(*input)->failed() && !values->empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "standard input is empty or cannot be read: give it one value a line");
}

absl::StatusOr<RecordRequest> RecordRequestOf(const Context& context) {
  const CommandLine& line = context.line;
  RecordRequest request;
  request.set_collection(line.Text("collection"));
  const absl::StatusOr<type::v1::Durability> durability = DurabilityFlag(line);
  if (!durability.ok()) return durability.status();
  request.set_durability(*durability);
  timeseries::v1::Cell& cell = *request.add_cells();
  cell.set_metric(line.Operand(0));
  if (absl::Status status = LabelsFlag(line, &cell); !status.ok()) return status;
  if (absl::Status status = api::SeriesKey(cell).status(); !status.ok()) return status;
  const absl::StatusOr<uint64_t> time_ms = TimeFlag(line, "time");
  if (!time_ms.ok()) return time_ms.status();
  cell.set_time_ms(*time_ms);
  if (line.Has("encoding") && line.Operand(1) != "-")
    return absl::InvalidArgumentError("--encoding is for standard input: give the VALUE '-'");
  api::ValueCounter values;
  const absl::Status read =
      line.Operand(1) == "-" ? ReadValues(context, &values) : AddValue(line.Operand(1), &values);
  if (!read.ok()) return read;
  values.MoveTo(cell.mutable_histogram());
  return request;
}

absl::Status SetTimes(const CommandLine& line, QueryRequest* query) {
  if (line.Has("last") && line.Has("from"))
    return absl::InvalidArgumentError("give only one of --last and --from");
  const absl::StatusOr<uint64_t> from = TimeFlag(line, "from");
  const absl::StatusOr<uint64_t> to = TimeFlag(line, "to");
  const absl::StatusOr<uint64_t> last = MillisecondsFlag(line, "last");
  const absl::StatusOr<uint64_t> step = MillisecondsFlag(line, "step");
  const absl::StatusOr<uint64_t> at = VersionFlag(line, "at", Context::NowMs());
  const absl::StatusOr<uint64_t> at_least = VersionFlag(line, "at-least", Context::NowMs());
  for (const auto* flag : {&from, &to, &last, &step, &at, &at_least}) {
    if (!flag->ok()) return flag->status();
  }
  const uint64_t end = *to != 0 ? *to : *at != 0 ? *at / VersionAtMs(1) : Context::NowMs();
  query->set_from_ms(*from != 0 ? *from : end - std::min(end, *last));
  query->set_to_ms(*to);
  query->set_step_ms(*step);
  query->set_at(*at);
  query->set_at_least_version(*at_least);
  return absl::OkStatus();
}

absl::StatusOr<QueryRequest> QueryOf(const CommandLine& line) {
  absl::StatusOr<Conditions> conditions = ConditionsFlag(line);
  if (!conditions.ok()) return conditions.status();
  QueryRequest query;
  query.set_collection(line.Text("collection"));
  query.set_metric(line.Operand(0));
  if (absl::Status status = SetTimes(line, &query); !status.ok()) return status;
  *query.mutable_conditions() = *std::move(conditions);
  for (const std::string& label : ListFlag(line, "by")) query.add_group_by(label);
  std::set<double> quantiles;
  for (const std::string& text : ListFlag(line, "quantile")) {
    double quantile = 0;
    if (!absl::SimpleAtod(text, &quantile) || !(quantile >= 0 && quantile <= 1)) {
      return Wrong("flag --quantile takes numbers from 0 to 1 with a decimal point, like 0.5,0.99",
                   text);
    }
    if (quantiles.insert(quantile).second) query.add_quantiles(quantile);
  }
  return query;
}

}  // namespace

int MetricsRecord(const Context& context) {
  const absl::StatusOr<RecordRequest> request = RecordRequestOf(context);
  if (!request.ok()) return context.FailUsage(request.status());
  const auto response = Timeseries(context.options).Record(*request);
  if (!response.ok()) return context.Fail(response.status(), true);
  if (!response->refusals().empty()) {
    context.Note(response->refusals(0).message());
    return kRefused;
  }
  Json json;
  json["version"] = absl::StrCat(response->version());
  json["values"] = request->cells(0).histogram().count();
  json["early"] = response->early();
  context.Write(json, absl::StrCat("version ", response->version(), "\n"));
  if (response->early()) context.Note(kEarlyNote);
  return kDone;
}

int MetricsQuery(const Context& context) {
  const absl::StatusOr<QueryRequest> query = QueryOf(context.line);
  if (!query.ok()) return context.FailUsage(query.status());
  const auto response = Timeseries(context.options).Query(*query);
  if (!response.ok()) return context.Fail(response.status(), false);
  if (context.line.Text("output") == "openmetrics") {
    context.Write(Json(), PointsOpenMetrics(*query, *response));
  } else {
    context.Print(PointsOf(*query, *response));
  }
  if (response->step_ms() != query->step_ms()) {
    context.Note(absl::StrCat("the step is ", MillisecondsText(response->step_ms()),
                              ", to fit the oldest cells of this span"));
  }
  if (response->from_ms() + 60'000 <= query->from_ms() && context.line.Has("from")) {
    context.Note(absl::StrCat("the span begins ",
                              MillisecondsText(query->from_ms() - response->from_ms()),
                              " earlier, to fit its oldest cells"));
  }
  for (const std::string& note : response->notes()) context.Note(Show(note, /*hex=*/false));
  if (!response->points().empty()) return kDone;
  context.Note(response->series() == 0
                   ? "no series has this name and these labels; see `rasputin metrics series`"
                   : "the series have no values in this span; try a longer --last");
  return kNo;
}

int MetricsSeries(const Context& context) {
  if (const absl::Status status = CheckSeriesTexts(context.line); !status.ok())
    return context.FailUsage(status);
  timeseries::v1::ListMetricsRequest request;
  request.set_collection(context.line.Text("collection"));
  request.set_prefix(context.line.Operand(0));
  const auto response = Timeseries(context.options).ListMetrics(request);
  if (!response.ok()) return context.Fail(response.status(), false);
  const Printout list = ListOf(response->metrics(), [](const timeseries::v1::MetricSummary& one) {
    Json labels = Json::object();
    std::vector<std::string> texts;
    for (const timeseries::v1::LabelSummary& label : one.labels()) {
      labels[label.label()] = label.values();
      texts.push_back(absl::StrCat(Show(label.label(), /*hex=*/false), " (", label.values(), ")"));
    }
    return Columns()
        .Add("METRIC", "metric", one.metric(), Show(one.metric(), /*hex=*/false))
        .Add("SERIES", "series", one.series())
        .Add("LABELS (VALUES)", "labels", labels, absl::StrJoin(texts, ", "));
  });
  context.Write({{"series", response->series()},
                 {"incomplete", response->incomplete()},
                 {"metrics", list.json}},
                list.text);
  if (response->incomplete())
    context.Note("there are more series than are shown; give a longer PREFIX");
  return kDone;
}

}  // namespace rasputin::client
