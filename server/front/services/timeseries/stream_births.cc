// See stream_births.h.

#include "server/front/services/timeseries/stream_births.h"

#include <glog/logging.h>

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
constexpr size_t kRememberedResourcesMax = 50'000;

}  // namespace

void StreamBirths::Judge(Instant now, uint64_t target, CellPortion* portion) {
  if (now >= forgets_at_) ForgetSilent(now);
  std::vector<StartedPoint>& all = portion->started;
  for (const SdkExport& one : portion->exports) {
    const uint64_t key = one.resource + target;
    if (resources_.size() >= kRememberedResourcesMax && !resources_.contains(key)) continue;
    Resource& resource = resources_.try_emplace(key, Resource{one.time_ms, now}).first->second;
    resource = {std::min(resource.first_ms, one.time_ms), now};
  }
  for (StartedPoint& point : all) {
    point.family += target;
    point.resource += target;
  }
  std::stable_sort(all.begin(), all.end(),
                   [](const auto& a, const auto& b) { return a.family < b.family; });
  for (auto rest = absl::MakeConstSpan(all); !rest.empty();) {
    const auto is_other = [&rest](const StartedPoint& one) { return one.family != rest[0].family; };
    const size_t count = std::find_if(rest.begin(), rest.end(), is_other) - rest.begin();
    JudgeFamily(now, rest.first(count), portion);
    rest.remove_prefix(count);
  }
}

StreamBirths::Birth StreamBirths::BirthInResource(const StartedPoint& point,
                                                  uint64_t time_ms) const {
  if (point.proof != StartedPoint::Proof::kResource) return {};
  const auto found = resources_.find(point.resource);
  if (found == resources_.end() || time_ms < found->second.first_ms + kExportSpreadMs) return {};
  return {found->second.first_ms + kExportSpreadMs - 1, time_ms};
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
    if (next.births.emplace(stream, Birth()).second) known += last.births.count(stream);
  }
  const bool is_later = next.time_ms >= last.time_ms + kExportSpreadMs;
  const bool goes_on = known > 0 && known == last.births.size() && is_later &&
                       next.time_ms <= last.time_ms + kYoungStreamMs;
  for (const StartedPoint& point : points) {
    storage::v1::RecordedCell& cell = portion->cells[point.cell];
    Birth& birth = next.births[cell.stream()];
    if (point.proof == StartedPoint::Proof::kNone) {
      birth = {};
    } else if (const auto old = last.births.find(cell.stream()); old != last.births.end()) {
      birth = old->second;
    } else if (goes_on) {
      birth = {last.time_ms + kExportSpreadMs - 1, next.time_ms};
    } else {
      birth = BirthInResource(point, cell.time_ms());
    }
    // A point from before the birth shows that the stream is older than it seemed.
    if (birth.after_ms == 0 || cell.time_ms() <= birth.after_ms ||
        cell.time_ms() > birth.first_point_ms + kYoungStreamMs || !cell.may_be_counted())
      continue;
    cell.set_may_be_counted(false);
    storage::v1::RunningTotal more;
    more.set_born_after_ms(birth.after_ms);
    CHECK(more.AppendToString(cell.mutable_total()));
  }
  if (next.time_ms + kExportSpreadMs <= last.time_ms) return;
  streams_ -= last.births.size();
  if (is_later) {
    last = std::move(next);
  } else if (streams_ + last.births.size() < kRememberedStreamsMax) {
    last.births.merge(next.births);  // It is a further part of the same export.
  } else {
    last.births.clear();
  }
  streams_ += last.births.size();
}

void StreamBirths::ForgetSilent(Instant now) {
  forgets_at_ = now + kSilentSenderKept;
  std::erase_if(resources_,
                [now](const auto& one) { return now >= one.second.seen_at + kSilentSenderKept; });
  std::erase_if(families_, [&](const auto& one) {
    if (now < one.second.seen_at + kSilentSenderKept) return false;
    streams_ -= one.second.births.size();
    return true;
  });
}

}  // namespace rasputin::server
