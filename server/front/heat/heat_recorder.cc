// See heat_recorder.h.

#include "server/front/heat/heat_recorder.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "server/front/heat/heat_events.h"
#include "server/front/heat/heat_history.h"
#include "server/front/heat/open_column.h"
#include "server/front/heat/report_writer.h"
#include "server/front/heat/window.h"

namespace rasputin::server {
namespace {

// A report includes the column that is not over yet only if it has at most this many busy ranges.
constexpr size_t kOpenRangesMax = 512;
// A smaller change between the two clocks is noise, and must not shift the columns.
constexpr int64_t kClockStepMinMs = 100;
constexpr size_t kChildrenMax = 256;
constexpr size_t kDeparturesMax = 64;

int64_t BootMs(const ClockReading& now) {
  return std::chrono::floor<std::chrono::milliseconds>(now.boot.time_since_epoch()).count();
}

bool EndsBefore(const range::RangeDescriptor& a, const range::RangeDescriptor& b) {
  return !a.end_key().empty() && (b.end_key().empty() || a.end_key() < b.end_key());
}

}  // namespace

struct HeatRecorder::State {
  State(StorePort* store_port, const api::Router* routes)
      : store(store_port), router(routes), open(store_port, routes) {}

  uint64_t self() const { return store->manifest().store_id(); }
  void OnRightHalf(const range::RangeDescriptor& right);
  void OnMerge(const range::RangeDescriptor& before, const range::RangeDescriptor& merged);
  void NoteDepartures(int64_t now_ms);

  StorePort* const store;
  const api::Router* const router;
  heat_map::OpenColumn open;
  heat_map::HeatEvents events;
  std::optional<heat_map::HeatHistory> history;  // The first Run makes it.
  int64_t offset_ms = 0;                         // The wall clock is ahead of the boot clock by it.
  // The store reports the left half of a split that it leads, and next the right half.
  std::optional<range::RangeDescriptor> left_half;
  // These right halves have had no leader yet. Their first one is part of the split.
  std::deque<uint64_t> children;
  std::vector<uint64_t> stores;                         // As of the last column.
  std::deque<std::pair<uint64_t, int64_t>> departures;  // Each has a store and a boot time.
};

// A new collection also comes from a split, but that divides no keys of users.
void HeatRecorder::State::OnRightHalf(const range::RangeDescriptor& right) {
  if (children.size() == kChildrenMax) children.pop_front();
  children.push_back(right.range_id());
  if (right.collection_id() != left_half->collection_id()) return;
  events.Add(admin::v1::HEAT_EVENT_KIND_SPLIT, left_half->range_id(), right.range_id(),
             right.start_key());
}

void HeatRecorder::State::OnMerge(const range::RangeDescriptor& before,
                                  const range::RangeDescriptor& merged) {
  const range::RangeDescriptor* right = router->Locate(before.end_key());
  if (right == nullptr || right->collection_id() != merged.collection_id() || merged.dropped()) {
    return;
  }
  events.Add(admin::v1::HEAT_EVENT_KIND_MERGE, merged.range_id(), right->range_id(),
             right->start_key());
}

void HeatRecorder::State::NoteDepartures(int64_t now_ms) {
  for (const uint64_t id : stores) {
    if (router->FindStore(id) != nullptr) continue;
    if (departures.size() == kDeparturesMax) departures.pop_front();
    departures.emplace_back(id, now_ms);
  }
  stores.clear();
  for (const type::v1::StoreDescriptor& one : router->Stores()) stores.push_back(one.store_id());
}

HeatRecorder::HeatRecorder(StorePort* store, const api::Router* router)
    : state_(std::make_unique<State>(store, router)) {}

HeatRecorder::~HeatRecorder() = default;

void HeatRecorder::OnDescriptor(const range::RangeDescriptor& descriptor, bool leads) {
  State& state = *state_;
  if (state.left_half.has_value() && state.left_half->end_key() == descriptor.start_key()) {
    state.OnRightHalf(descriptor);
    due_ = Instant::min();
  }
  state.left_half.reset();
  // The router may forget the right half of a merge before this store applies the merge.
  if (descriptor.has_frozen_by()) {
    state.open.OnBoundsEnd(descriptor);
    due_ = Instant::min();
  }
  const range::RangeDescriptor* before = state.router->Find(descriptor.range_id());
  if (before == nullptr || before->generation() >= descriptor.generation() ||
      before->end_key() == descriptor.end_key()) {
    return;
  }
  due_ = Instant::min();
  state.open.OnBoundsEnd(*before);
  if (!leads) return;
  if (EndsBefore(*before, descriptor)) {
    state.OnMerge(*before, descriptor);
  } else {
    state.left_half = descriptor;
  }
}

void HeatRecorder::OnLeader(RangeId range, StoreId leader) {
  State& state = *state_;
  const auto child = std::find(state.children.begin(), state.children.end(), range.value());
  if (child != state.children.end()) {
    if (leader.IsSet()) state.children.erase(child);
    return;
  }
  const range::RangeDescriptor* descriptor = state.router->Find(range.value());
  if (descriptor == nullptr) return;
  due_ = Instant::min();
  if (leader.value() != state.self()) {
    // A store that no longer leads may hear of later changes from the directory first.
    state.open.OnBoundsEnd(*descriptor);
  } else if (!descriptor->dropped()) {
    state.events.Add(admin::v1::HEAT_EVENT_KIND_LEADER, range.value(), 0, descriptor->start_key());
  }
}

void HeatRecorder::RunDue(const ClockReading& now) {
  State& state = *state_;
  const int64_t now_ms = BootMs(now);
  const int64_t offset_ms = now.wall_us / 1000 - now_ms;
  if (!state.history.has_value() || std::abs(offset_ms - state.offset_ms) >= kClockStepMinMs) {
    state.offset_ms = offset_ms;
  }
  state.open.Settle();
  state.events.Stamp(now_ms);
  if (!state.history.has_value()) {
    state.history.emplace(state.router, now_ms, state.offset_ms);
    state.NoteDepartures(now_ms);
  } else if (now_ms >= state.history->due_ms()) {
    heat_map::SpareKeys spare;
    state.history->Close(now_ms, state.offset_ms, state.open.Parts(now, &spare));
    state.open.Clear();
    state.NoteDepartures(now_ms);
  }
  due_ = Instant(std::chrono::milliseconds(state.history->due_ms()));
}

heat::v1::HeatReport HeatRecorder::Report(const ClockReading& now,
                                          const admin::v1::GetHeatMapRequest& request,
                                          uint64_t asker_now_ms) const {
  const State& state = *state_;
  heat::v1::HeatReport report;
  if (!state.history.has_value() || asker_now_ms > uint64_t{1} << 60) return report;
  const heat_map::HeatHistory& history = *state.history;
  const int64_t now_ms = BootMs(now);
  // The store's own clock keeps the columns round. If it is wrong, their ages are still right.
  int64_t offset_ms = static_cast<int64_t>(asker_now_ms) - now_ms;
  if (std::abs(offset_ms - state.offset_ms) <= heat_map::kClockToleranceMs) {
    offset_ms = state.offset_ms;
  }
  const auto for_asker = [offset_ms](int64_t boot_ms) {
    return static_cast<uint64_t>(std::max<int64_t>(0, boot_ms + offset_ms));
  };
  const heat_map::Window window = heat_map::WindowOf(request, asker_now_ms);
  const int64_t since_ms = window.start_ms - offset_ms;
  report.set_since_ms(for_asker(history.KnownSince(window.resolution)));
  report.set_until_ms(for_asker(history.open_since_ms()));
  heat_map::ReportWriter writer(request, offset_ms, &history.keys(), &report);
  for (const heat_map::StoredColumn* column : history.Columns(window.resolution, since_ms)) {
    writer.Add(*column);
  }
  if (state.open.size() <= kOpenRangesMax) {
    heat_map::SpareKeys spare;
    writer.Add(history.open_since_ms(), std::min(now_ms, history.due_ms()),
               state.open.Parts(now, &spare));
    report.set_until_ms(for_asker(now_ms));
  }
  state.events.Report({since_ms, offset_ms, request.collection_id(), state.self()}, &report);
  for (const auto& [store_id, at_ms] : state.departures) {
    heat::v1::Departure* departure = report.add_departures();
    departure->set_store_id(store_id);
    departure->set_at_ms(for_asker(at_ms));
  }
  return report;
}

}  // namespace rasputin::server
