// See stream_homes.h.

#include "server/front/services/timeseries/stream_homes.h"

#include <chrono>

namespace rasputin::server {
namespace {

constexpr Duration kSilentStreamKept = std::chrono::minutes(10);
// A stream that has not come with the labels of its home for this long gets another.
constexpr uint64_t kHomeLeftMs = 10 * 60 * 1000;
// Further streams are not remembered.
constexpr size_t kHomesBytesMax = 32 << 20;

}  // namespace

void StreamHomes::Lead(Instant now, uint64_t target, CellPortion* portion) {
  if (now >= forgets_at_) ForgetSilent(now);
  for (StartedPoint& point : portion->started) {
    if (point.declared == 0 || (IsFull() && !streams_.contains(point.declared + target))) continue;
    storage::v1::RecordedCell& cell = portion->cells[point.cell];
    const auto [place, is_new] = streams_.try_emplace(point.declared + target);
    Stream& stream = place->second;
    if (is_new) stream.first_labels = stream.labels = point.labels;
    stream.seen_at = now;
    if (cell.time_ms() >= stream.labels_ms) Follow(point.labels, cell, &stream);
    if (point.labels != stream.first_labels) {
      cell.set_may_be_counted(true);
      point.proof = StartedPoint::Proof::kNone;
    }
    if (stream.home.empty()) continue;
    const bool is_away = point.labels != stream.labels;
    if (is_away && cell.time_ms() < stream.home_from_ms) continue;
    if (is_away) cell.set_series(stream.home);
    // A late point would count from the home's last one before the stream left.
    if (stream.restarts && cell.time_ms() <= stream.home_from_ms) cell.set_is_gauge(true);
  }
}

void StreamHomes::Follow(uint64_t labels, const storage::v1::RecordedCell& cell, Stream* stream) {
  const uint64_t bit = uint64_t{1} << labels % 64;
  if (labels == stream->labels) {
    stream->has_grown_elsewhere |= (stream->seen & ~bit) != 0 && cell.time_ms() > stream->labels_ms;
  } else if (!stream->home.empty() && cell.time_ms() <= stream->labels_ms + kHomeLeftMs) {
    return;
  } else if (!stream->home.empty() || ((stream->seen & bit) != 0 && !IsFull())) {
    stream->restarts = stream->has_grown_elsewhere || !stream->home.empty();
    series_bytes_ += cell.series().size() - stream->home.size();
    stream->home = cell.series();
    stream->home_from_ms = cell.time_ms();
  }
  stream->labels = labels;
  stream->labels_ms = cell.time_ms();
  stream->seen |= bit;
}

bool StreamHomes::IsFull() const {
  return streams_.size() * sizeof(Stream) + series_bytes_ >= kHomesBytesMax;
}

void StreamHomes::ForgetSilent(Instant now) {
  forgets_at_ = now + kSilentStreamKept;
  std::erase_if(streams_, [&](const auto& one) {
    if (now < one.second.seen_at + kSilentStreamKept) return false;
    series_bytes_ -= one.second.home.size();
    return true;
  });
}

}  // namespace rasputin::server
