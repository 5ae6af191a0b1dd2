// See stream_births.h.

#include "server/front/services/timeseries/stream_births.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

namespace rasputin::server {
namespace {

constexpr Duration kSilentSenderKept = std::chrono::minutes(10);
// The times of the points of one metric in one export differ by less.
constexpr uint64_t kExportSpreadMs = 1000;
// Further families are not remembered.
constexpr size_t kRememberedStreamsMax = 250'000;

}  // namespace

void StreamBirths::Judge(Instant now, uint64_t target, CellPortion* portion) {
  if (now >= forgets_at_) ForgetSilent(now);
  std::vector<StartedPoint>& all = portion->started;
  for (StartedPoint& point : all) point.family += target;
  std::stable_sort(all.begin(), all.end(),
                   [](const auto& a, const auto& b) { return a.family < b.family; });
  for (auto rest = absl::MakeConstSpan(all); !rest.empty();) {
    const auto is_other = [&rest](const StartedPoint& one) { return one.family != rest[0].family; };
    const size_t count = std::find_if(rest.begin(), rest.end(), is_other) - rest.begin();
    JudgeFamily(now, rest.first(count), portion);
    rest.remove_prefix(count);
  }
}

void StreamBirths::JudgeFamily(Instant now, absl::Span<const StartedPoint> points,
                               CellPortion* portion) {
  if (streams_ >= kRememberedStreamsMax && !families_.contains(points[0].family)) return;
  Family& last = families_[points[0].family];
  Family next{{}, 0, now};
  size_t known = 0;
  for (const StartedPoint& point : points) {
    next.time_ms = std::max(next.time_ms, portion->cells[point.cell].time_ms());
    const uint64_t stream = portion->cells[point.cell].stream();
    if (next.born_ms.emplace(stream, 0).second) known += last.born_ms.count(stream);
  }
  const bool is_later = next.time_ms >= last.time_ms + kExportSpreadMs;
  const bool goes_on = known > 0 && known == last.born_ms.size() && is_later &&
                       next.time_ms <= last.time_ms + kYoungStreamMs;
  for (const StartedPoint& point : points) {
    storage::v1::RecordedCell& cell = portion->cells[point.cell];
    uint64_t& born_ms = next.born_ms[cell.stream()];
    if (const auto old = last.born_ms.find(cell.stream()); old != last.born_ms.end()) {
      born_ms = old->second;
    } else if (goes_on) {
      born_ms = next.time_ms;
    }
    if (born_ms != 0 && cell.time_ms() <= born_ms + kYoungStreamMs) cell.set_may_be_counted(false);
  }
  if (next.time_ms + kExportSpreadMs <= last.time_ms) return;
  streams_ -= last.born_ms.size();
  if (is_later) {
    last = std::move(next);
  } else if (streams_ + last.born_ms.size() < kRememberedStreamsMax) {
    last.born_ms.merge(next.born_ms);  // It is a further part of the same export.
  } else {
    last.born_ms.clear();
  }
  streams_ += last.born_ms.size();
}

void StreamBirths::ForgetSilent(Instant now) {
  forgets_at_ = now + kSilentSenderKept;
  std::erase_if(families_, [&](const auto& one) {
    if (now < one.second.seen_at + kSilentSenderKept) return false;
    streams_ -= one.second.born_ms.size();
    return true;
  });
}

}  // namespace rasputin::server
