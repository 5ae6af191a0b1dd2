// See gap_filler.h.

#include "server/front/services/prometheus/gap_filler.h"

#include <algorithm>
#include <cstdint>

namespace rasputin::server {
namespace {

// Prometheus scrapes so often by default.
constexpr uint64_t kUsualScrapeMs = 60'000;

}  // namespace

const SeriesPoint* GapFiller::Peek() {
  const SeriesPoint* const next = first_->Peek();
  for (;; spare_.reset()) {
    if (!spare_.has_value()) TakeSpare();
    gives_spare_ = spare_.has_value() && (next == nullptr || spare_->time_ms < next->time_ms);
    if (!gives_spare_) return next;
    if (SpareFillsGap(next)) return &*spare_;
  }
}

void GapFiller::Pop() {
  if (gives_spare_) return spare_.reset();
  first_ms_ = first_->Peek()->time_ms;
  first_->Pop();
}

void GapFiller::TakeSpare() {
  const SeriesPoint* point = second_->Peek();
  if (point == nullptr) return;
  spare_ = *point;
  second_->Pop();
  point = second_->Peek();
  interval_ms_ = point != nullptr ? point->time_ms - spare_->time_ms : UINT64_MAX;
  if (second_ms_.has_value()) interval_ms_ = std::min(interval_ms_, spare_->time_ms - *second_ms_);
  if (interval_ms_ == UINT64_MAX) interval_ms_ = kUsualScrapeMs;
  second_ms_ = spare_->time_ms;
}

// The first copy may have points just outside of the window, so a gap ends there.
bool GapFiller::SpareFillsGap(const SeriesPoint* next) const {
  if (next == nullptr && !GoesOn() && spare_->time_ms > open_until_ms_) return false;
  if (!first_ms_.has_value() && next == nullptr) return true;
  const uint64_t from_ms = first_ms_.value_or(window_->first_ms);
  const uint64_t to_ms = next == nullptr ? window_->last_ms : next->time_ms;
  const uint64_t half_ms = interval_ms_ / 2;
  return to_ms - from_ms > interval_ms_ + half_ms &&
         (!first_ms_.has_value() || spare_->time_ms - from_ms > half_ms) &&
         (next == nullptr || to_ms - spare_->time_ms > half_ms);
}

}  // namespace rasputin::server
