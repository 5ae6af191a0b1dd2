// See heat_map.h.

#include "server/front/heat/heat_map.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "server/front/heat/key_axis.h"
#include "server/front/heat/rows.h"
#include "server/front/heat/time_axis.h"
#include "server/front/heat/window.h"

namespace rasputin::server {
namespace {

using admin::v1::GetHeatMapResponse;
using admin::v1::HeatEvent;
using heat_map::CheckedReport;

struct StoreAnswers {
  std::vector<CheckedReport> reports;
  std::vector<uint64_t> store_ids;  // Has the store of each report.
  std::set<uint64_t> silent;
  std::map<uint64_t, uint64_t> departed;  // Maps a store to the time when it had left.
};

StoreAnswers SortAnswers(const std::map<uint64_t, std::optional<heat::v1::HeatReport>>& by_store) {
  StoreAnswers answers;
  for (const auto& [store_id, report] : by_store) {
    std::optional<CheckedReport> checked;
    if (report.has_value()) checked = CheckedReport::Of(*report);
    if (!checked.has_value()) {
      answers.silent.insert(store_id);
      continue;
    }
    answers.reports.push_back(*std::move(checked));
    answers.store_ids.push_back(store_id);
    for (const heat::v1::Departure& departure : report->departures()) {
      if (by_store.count(departure.store_id()) != 0) continue;
      uint64_t& at_ms = answers.departed.emplace(departure.store_id(), UINT64_MAX).first->second;
      at_ms = std::min(at_ms, departure.at_ms());
    }
  }
  return answers;
}

void AddColumns(const StoreAnswers& answers, const heat_map::TimeAxis& times,
                GetHeatMapResponse* map) {
  map->set_column_seconds(static_cast<uint32_t>(times.window().column_ms / 1000));
  for (int64_t index = 0; index < times.window().columns; ++index) {
    admin::v1::HeatColumn* column = map->add_columns();
    column->set_start_ms(static_cast<uint64_t>(times.window().StartOf(index)));
    std::set<uint64_t> unknown = answers.silent;
    for (size_t i = 0; i < answers.reports.size(); ++i) {
      if (!times.Knows(answers.reports[i], index)) unknown.insert(answers.store_ids[i]);
    }
    for (const auto& [store_id, at_ms] : answers.departed) {
      if (column->start_ms() < at_ms) unknown.insert(store_id);
    }
    column->mutable_unknown_store_ids()->Add(unknown.begin(), unknown.end());
  }
}

bool HappenedBefore(const HeatEvent& a, const HeatEvent& b) {
  return std::make_tuple(a.at_ms(), a.kind(), a.range_id(), a.other_range_id(), a.store_id()) <
         std::make_tuple(b.at_ms(), b.kind(), b.range_id(), b.other_range_id(), b.store_id());
}

// Keeps the newest events. Each of the two lists has a right to half of the places.
void AddNewest(std::vector<HeatEvent> boundaries, std::vector<HeatEvent> leaderships,
               GetHeatMapResponse* map) {
  constexpr size_t kMax = heat_map::kEventsShownMax;
  const auto keep = [map](size_t count, std::vector<HeatEvent>* events) {
    const size_t omitted = events->size() - std::min(count, events->size());
    std::sort(events->begin(), events->end(), HappenedBefore);
    events->erase(events->begin(), events->begin() + static_cast<ptrdiff_t>(omitted));
    map->set_events_omitted(map->events_omitted() + omitted);
  };
  keep(kMax - std::min(kMax / 2, leaderships.size()), &boundaries);
  keep(kMax - boundaries.size(), &leaderships);
  std::merge(boundaries.begin(), boundaries.end(), leaderships.begin(), leaderships.end(),
             google::protobuf::RepeatedFieldBackInserter(map->mutable_events()), HappenedBefore);
}

void AddEvents(const StoreAnswers& answers, const heat_map::KeyAxis& keys,
               const heat_map::Window& window, const std::vector<heat_map::RowSlices>& rows,
               GetHeatMapResponse* map) {
  std::vector<HeatEvent> boundaries;
  std::vector<HeatEvent> leaderships;
  for (const CheckedReport& report : answers.reports) {
    map->set_events_omitted(map->events_omitted() + report.message->events_omitted());
    for (const heat::v1::ReportedEvent& reported : report.message->events()) {
      HeatEvent event = reported.event();
      const std::optional<size_t> slice = keys.SliceOf(reported.key());
      if (!slice.has_value() || event.at_ms() < static_cast<uint64_t>(window.start_ms) ||
          event.at_ms() >= static_cast<uint64_t>(window.end_ms())) {
        continue;
      }
      const size_t row = heat_map::FirstRowBeyond(rows, *slice);
      if (row == rows.size() || rows[row].begin > *slice) continue;
      event.set_row(static_cast<uint32_t>(row));
      (event.kind() == admin::v1::HEAT_EVENT_KIND_LEADER ? leaderships : boundaries)
          .push_back(std::move(event));
    }
  }
  AddNewest(std::move(boundaries), std::move(leaderships), map);
}

}  // namespace

absl::Status CheckHeatRequest(const admin::v1::GetHeatMapRequest& request) {
  constexpr int64_t kSpanSecondsMax = heat_map::kResolutions.back().span_ms() / 1000;
  if (request.span_seconds() > kSpanSecondsMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("a heat map covers at most a week: ask for at most ", kSpanSecondsMax,
                     " seconds, not ", request.span_seconds()));
  }
  if (!admin::v1::HeatMeasure_IsValid(request.measure())) {
    return absl::InvalidArgumentError(absl::StrCat("this node does not know the measure ",
                                                   request.measure(), ": ask for one from 0 to ",
                                                   admin::v1::HeatMeasure_MAX));
  }
  return absl::OkStatus();
}

GetHeatMapResponse MergeHeat(
    const admin::v1::GetHeatMapRequest& request, uint64_t asker_now_ms,
    const std::map<uint64_t, std::optional<heat::v1::HeatReport>>& by_store,
    const DirectorySample& directory) {
  const StoreAnswers answers = SortAnswers(by_store);
  const heat_map::TimeAxis times(heat_map::WindowOf(request, asker_now_ms), answers.reports);
  const heat_map::KeyAxis keys(answers.reports, directory);
  const std::vector<heat_map::RowSlices> rows = heat_map::ChooseRows(request, keys, times);
  GetHeatMapResponse map;
  AddColumns(answers, times, &map);
  heat_map::AddRows(rows, keys, times, &map);
  NameRows(directory, &map);
  AddEvents(answers, keys, times.window(), rows, &map);
  return map;
}

}  // namespace rasputin::server
