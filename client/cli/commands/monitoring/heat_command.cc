// The command `top --heatmap`.
//
// It needs no quorum, unless a collection is named.

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/admin.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/monitoring/endpoint_clusters.h"
#include "client/cli/commands/monitoring/endpoint_race.h"
#include "client/cli/commands/monitoring/heat_text.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/time_flags.h"

namespace rasputin::client {
namespace {

using admin::v1::GetHeatMapRequest;
using admin::v1::GetHeatMapResponse;

// The stores take a sample every ten seconds.
constexpr std::chrono::seconds kHeatRefresh(5);
constexpr uint64_t kSpanSecondsMin = 10;
constexpr uint64_t kSpanSecondsMax = uint64_t{7} * 86400;
constexpr uint64_t kHeatRowsMax = 128;
// The title, the axis, the legend and the names of two collections take this many lines.
constexpr size_t kLinesAroundRows = 10;
// Names need the meta range, and the map must not.
constexpr std::chrono::milliseconds kNamesTimeMax = std::chrono::seconds(2);

absl::StatusOr<GetHeatMapRequest> HeatRequestOf(const CommandLine& line) {
  const std::map<std::string, admin::v1::HeatMeasure> measures = {
      {"requests", admin::v1::HEAT_MEASURE_UNSPECIFIED},
      {"reads", admin::v1::HEAT_MEASURE_READS},
      {"writes", admin::v1::HEAT_MEASURE_WRITES},
      {"read-bytes", admin::v1::HEAT_MEASURE_READ_BYTES},
      {"written-bytes", admin::v1::HEAT_MEASURE_WRITTEN_BYTES}};
  const auto measure = measures.find(line.Text("measure"));
  if (measure == measures.end()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "flag --measure must be requests, reads, writes, read-bytes or written-bytes, not '",
        line.Text("measure"), "'"));
  }
  const uint64_t span = ParseMilliseconds(line.Text("span")).value_or(0) / 1000;
  if (span < kSpanSecondsMin || span > kSpanSecondsMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "flag --span must be a time from 10s to 7d, such as 1h, not '", line.Text("span"), "'"));
  }
  const absl::StatusOr<uint64_t> rows = line.Number("rows", 1, kHeatRowsMax);
  if (!rows.ok()) return rows.status();
  GetHeatMapRequest request;
  request.set_measure(measure->second);
  request.set_span_seconds(static_cast<uint32_t>(span));
  request.set_rows(static_cast<uint32_t>(*rows));
  return request;
}

// Also adds the names of new collections to `names`, if they can be had soon.
absl::StatusOr<GetHeatMapResponse> FetchHeatMap(const ClientOptions& options,
                                                const GetHeatMapRequest& request,
                                                CollectionNames* names) {
  std::vector<absl::StatusOr<GetHeatMapResponse>> answers(options.endpoints.size());
  const std::optional<size_t> first = RaceEndpoints(options, [&](size_t index, Admin* admin) {
    answers[index] = admin->GetHeatMap(request);
    return answers[index].ok();
  });
  if (!first.has_value()) return answers[0];
  const auto& rows = answers[*first]->rows();
  const auto is_named = [&](const auto& row) { return names->count(row.collection_id()) != 0; };
  if (std::all_of(rows.begin(), rows.end(), is_named)) return answers[*first];
  ClientOptions one = options;
  one.endpoints = {options.endpoints[*first]};
  one.deadline = std::min(one.deadline, kNamesTimeMax);
  if (const auto listed = Admin(one).ListCollections(); listed.ok()) {
    for (const auto& collection : listed->collections())
      (*names)[collection.id()] = collection.name();
  }
  return answers[*first];
}

}  // namespace

int TopHeatMap(const Context& context) {
  const CommandLine& line = context.line;
  const Streams& streams = context.streams;
  absl::StatusOr<GetHeatMapRequest> request = HeatRequestOf(line);
  if (!request.ok()) return context.FailUsage(request.status());
  if (context.options.cluster_id == 0) {
    const absl::Status mixed =
        AskEndpointsForClusters(context.options, std::chrono::milliseconds(500)).mixed;
    if (!mixed.ok()) return context.Fail(mixed, false);
  }
  CollectionNames names;
  if (line.Has("collection")) {
    const auto found = Admin(context.options).GetCollection(line.Text("collection"));
    if (!found.ok()) return context.Fail(found.status(), false);
    request->set_collection_id(found->collection().id());
    names[found->collection().id()] = found->collection().name();
  }
  HeatStyle style;
  style.utf8 = streams.out_utf8;
  style.colours = streams.out_colours;
  style.hex = context.hex();
  style.measure = line.Text("measure");
  const bool live = streams.out_escapes && !context.json && !line.Has("once");
  while (true) {
    const WindowSize window = streams.out_size();
    style.width = window.columns;
    if (!context.json) request->set_columns(HeatColumnsFor(window.columns));
    if (live && !line.Has("rows")) {
      const size_t rows = std::max(window.rows, kLinesAroundRows + 4) - kLinesAroundRows;
      request->set_rows(static_cast<uint32_t>(rows));
    }
    const auto map = FetchHeatMap(context.options, *request, &names);
    if (!map.ok()) return context.Fail(map.status(), false);
    if (context.json) {
      context.Write(HeatMapJson(*map, names, style.measure), "");
    } else {
      *streams.raw_out << (live ? kClearScreen : "") + HeatMapText(*map, names, style)
                       << std::flush;
    }
    if (!live || !streams.raw_out->good()) return kDone;
    context.status_line->ExpectSilence();
    std::this_thread::sleep_for(kHeatRefresh);
  }
}

}  // namespace rasputin::client
