// See suspicion.h.

#include "server/front/services/logs/suspicion.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

namespace rasputin::server {
namespace {

// This bounds how many records come one at a time because of one bad record.
constexpr uint64_t kLoneRecordsMax = 500;
constexpr uint32_t kPauseDoublingsMax = 8;
// A new member first does its other work for up to this many units. Many bad records could
// otherwise fill each other's pauses, and end every member at once.
constexpr uint64_t kHeadStartUnitsMax = 16;

// A beginning that lies further ahead than the length stems from a wrong clock.
uint64_t MsLeftOf(uint64_t begin_ms, uint64_t length_ms, uint64_t now_ms) {
  if (begin_ms > now_ms + length_ms || now_ms >= begin_ms + length_ms) return 0;
  return begin_ms + length_ms - now_ms;
}

}  // namespace

Suspicion::Suspicion(Row stored, uint64_t next) : row_(std::move(stored)), next_(next) {
  if (!row_.has_value() || row_->offset() == next) return;
  if (next < row_->offset() || next >= row_->alone_before()) {
    row_.reset();
    return;
  }
  if (in_hand() != 0) processed_delivery_ms_ = delivered_ms();
  row_->set_offset(next);
  row_->clear_in_hand();
  row_->clear_delivered_ms();
  row_->clear_failures();
  row_->clear_failed_ms();
}

uint64_t Suspicion::RecordsMax() const {
  return row_.has_value() && next_ < row_->single_before() ? 1 : kLoneRecordsMax;
}

uint64_t Suspicion::PauseLeftMs(uint64_t now_ms, uint64_t busy_since_ms, uint64_t unit_ms) const {
  if (failures() == 0 || in_hand() != 0) return 0;
  const uint64_t pause_ms = unit_ms << std::min(failures() - 1, kPauseDoublingsMax);
  const uint64_t head_start_ms = std::min(pause_ms, kHeadStartUnitsMax * unit_ms);
  return std::max(MsLeftOf(failed_ms(), pause_ms, now_ms),
                  MsLeftOf(busy_since_ms, head_start_ms, now_ms));
}

void Suspicion::Claim(uint64_t records, uint64_t now_ms, const OtherCauses& others) {
  if (records == 0) return;
  if (!row_.has_value()) return row_.emplace().set_offset(next_);
  if (!comes_alone()) return row_->set_alone_before(next_ + records);
  // No suspect has ended this member. It may be a job that takes one delivery in each run.
  if (processed_delivery_ms_.has_value() && *processed_delivery_ms_ >= others.last_delivered_ms)
    row_->clear_single_before();
  if (in_hand() == 0) return;
  if (next_ < row_->single_before()) {
    if (is_exclusive() || !others.overlapped) row_->set_failures(failures() + 1);
    row_->set_failed_ms(now_ms);
  } else {
    row_->set_single_before(next_ + in_hand());
    row_->set_alone_before(std::max(row_->alone_before(), row_->single_before()));
  }
  row_->clear_in_hand();
}

void Suspicion::Release() {
  if (!comes_alone()) row_.reset();
  if (row_.has_value()) row_->clear_in_hand();
}

void Suspicion::Deliver(uint64_t records, uint64_t now_ms) {
  CHECK(comes_alone() && records <= RecordsMax()) << "[C-40]";
  row_->set_in_hand(records);
  row_->set_delivered_ms(now_ms);
}

}  // namespace rasputin::server
