// See copy_pace.h.

#include "range/snapshot/copy_pace.h"

#include <glog/logging.h>

#include <algorithm>

namespace rasputin::range {
namespace {

// Less than this above the usual time is not slow. An idle store's turns take microseconds, and
// any copy doubles that.
constexpr double kHarmlessSeconds = 0.001;
// An interval moves the usual time by this share of the difference.
constexpr double kLearningShare = 1.0 / 16;

}  // namespace

void CopyPace::Durations::Add(consensus::Duration took) {
  const double seconds = std::chrono::duration<double>(took).count();
  sum_ += seconds;
  sum_of_squares_ += seconds * seconds;
}

bool CopyPace::Durations::AreSlow() const {
  if (sum_ <= 0 || !usual_.has_value()) return false;
  return sum_of_squares_ / sum_ > *usual_ + std::max(*usual_, kHarmlessSeconds);
}

void CopyPace::Durations::EndInterval(bool are_usual) {
  if (sum_ > 0 && (are_usual || !usual_.has_value())) {
    const double mean = sum_of_squares_ / sum_;
    const double usual = usual_.value_or(mean);
    usual_ = usual + (mean - usual) * kLearningShare;
  }
  sum_ = sum_of_squares_ = 0;
}

CopyPace::CopyPace(uint64_t start, uint64_t ceiling, consensus::Instant now)
    : start_(std::min(start, ceiling)), ceiling_(ceiling), rate_(start_), began_(now) {
  CHECK_GT(start_, 0u);
}

void CopyPace::OnUnsynced(consensus::Instant now) {
  if (!unsynced_since_.has_value()) unsynced_since_ = now;
}

void CopyPace::OnSynced(consensus::Instant now) {
  if (unsynced_since_.has_value()) syncs_.Add(now - *unsynced_since_);
  unsynced_since_.reset();
}

void CopyPace::Review(consensus::Instant now, bool throttled) {
  CHECK(IsDue(now));
  // A sync that hangs must count before it ends.
  if (unsynced_since_.has_value() && *unsynced_since_ <= began_) syncs_.Add(now - *unsynced_since_);
  const bool is_slow = throttled || turns_.AreSlow() || syncs_.AreSlow();
  // The lowest rate counts as usual, or a store that always copies could not follow its load.
  const bool is_usual = !IsCopying() || rate_ == start_;
  turns_.EndInterval(is_usual);
  syncs_.EndInterval(is_usual);
  const double allowed =
      static_cast<double>(rate_) * std::chrono::duration<double>(now - began_).count();
  if (IsCopying() && is_slow) {
    rate_ = std::max(start_, rate_ / 2);
  } else if (2 * static_cast<double>(copied_bytes_) >= allowed) {
    // A rate that is not used does not grow, or halving it would change nothing.
    rate_ += std::min(ceiling_ - rate_, rate_ / 2);
  }
  began_ = now;
  copied_bytes_ = 0;
}

}  // namespace rasputin::range
