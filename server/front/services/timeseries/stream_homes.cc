// See stream_homes.h.

#include "server/front/services/timeseries/stream_homes.h"

#include <algorithm>
#include <chrono>

namespace rasputin::server {
namespace {

constexpr Duration kSilentHomeKept = std::chrono::minutes(10);
// Further streams are not remembered.
constexpr size_t kHomesBytesMax = 32 << 20;

}  // namespace

void StreamHomes::Lead(Instant now, uint64_t target, CellPortion* portion) {
  if (now >= forgets_at_) ForgetSilent(now);
  for (StartedPoint& point : portion->started) {
    if (point.declared == 0 || (IsFull() && !homes_.contains(point.declared + target))) continue;
    storage::v1::RecordedCell& cell = portion->cells[point.cell];
    const auto [place, is_new] = homes_.try_emplace(point.declared + target);
    Home& home = place->second;
    if (is_new) {
      home.labels = point.labels;
      home.first_ms = home.last_ms = cell.time_ms();
    }
    if (point.labels == home.labels) {
      home.seen_at = now;
      if (cell.time_ms() > home.last_ms) NoteReturn(cell, &home);
      continue;
    }
    home.away_ms = std::max(home.away_ms, cell.time_ms());
    cell.set_may_be_counted(true);
    point.proof = StartedPoint::Proof::kNone;
    if (cell.time_ms() > home.first_ms && cell.time_ms() < home.next_turn_ms)
      cell.set_series(home.series);
  }
}

void StreamHomes::NoteReturn(const storage::v1::RecordedCell& cell, Home* home) {
  const bool was_away = home->away_ms >= home->last_ms && home->away_ms <= cell.time_ms();
  if (was_away && home->series.empty() && !IsFull()) {
    home->series = cell.series();
    series_bytes_ += home->series.size();
  }
  const uint64_t round_ms = cell.time_ms() - home->last_ms;
  home->last_ms = cell.time_ms();
  home->next_turn_ms = was_away && !home->series.empty() ? home->last_ms + round_ms : 0;
}

bool StreamHomes::IsFull() const {
  return homes_.size() * sizeof(Home) + series_bytes_ >= kHomesBytesMax;
}

void StreamHomes::ForgetSilent(Instant now) {
  forgets_at_ = now + kSilentHomeKept;
  std::erase_if(homes_, [&](const auto& one) {
    if (now < one.second.seen_at + kSilentHomeKept) return false;
    series_bytes_ -= one.second.series.size();
    return true;
  });
}

}  // namespace rasputin::server
