// Counts, waits for rest, and words the sums; see the header.

#include "server/telemetry/logging/range_digest.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <string>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::seconds kRest{1};
constexpr std::chrono::seconds kPauseMin{5};
constexpr std::chrono::seconds kDelayMax{10};

std::string RangesText(uint64_t count) {
  return absl::StrCat(count, count == 1 ? " range" : " ranges");
}

bool LackedMajority(consensus::AbdicationReason reason) {
  return reason == consensus::AbdicationReason::kLeaseEnded ||
         reason == consensus::AbdicationReason::kNoFirstLease ||
         reason == consensus::AbdicationReason::kNoProgress;
}

}  // namespace

void RangeDigest::OnEvent(const consensus::Event& event) {
  if (event.type == consensus::EventType::kLeaseAcquired) {
    changed_ |= led_.insert(event.range.value()).second;
  } else if (event.type == consensus::EventType::kAbdicated) {
    led_.erase(event.range.value());
    if (LackedMajority(static_cast<consensus::AbdicationReason>(event.detail))) ++lost_;
    changed_ = true;
  }
}

void RangeDigest::OnRemoved(consensus::RangeId range) { changed_ |= led_.erase(range.value()) > 0; }

void RangeDigest::OnSnapshotInstalled() {
  ++installed_;
  changed_ = true;
}

void RangeDigest::OnLeadershipBalanced() {
  ++balanced_;
  changed_ = true;
}

void RangeDigest::Tick(consensus::Instant now) {
  if (changed_) {
    changed_ = false;
    due_latest_ = std::min<consensus::Instant>(due_latest_, now + kDelayMax);
    due_ = std::clamp<consensus::Instant>(now + kRest, due_earliest_, due_latest_);
  }
  if (now < due_) return;
  Flush();
  due_earliest_ = now + kPauseMin;
}

void RangeDigest::Flush() {
  LOG_IF(WARNING, lost_ > 0) << "This store had to stop leading " << RangesText(lost_)
                             << ", because no majority confirmed it in time. If this repeats, run "
                                "`rasputin doctor`. event=leaderships-lost";
  LOG_IF(INFO, installed_ > 0) << "This store has received a full copy of "
                               << RangesText(installed_) << ". event=snapshots-installed";
  LOG_IF(INFO, balanced_ > 0) << "Placement gave " << RangesText(balanced_)
                              << " another leader; `rasputin plan` says why. decision kind=lease "
                              << "outcome=done count=" << balanced_
                              << " event=leaderships-balanced";
  const uint64_t led = led_.size();
  LOG_IF(INFO, led != led_logged_)
      << "This store now leads " << RangesText(led) << "; "
      << std::max(led, led_logged_) - std::min(led, led_logged_)
      << (led > led_logged_ ? " more" : " fewer") << " than before. event=leaderships-changed";
  led_logged_ = led;
  lost_ = installed_ = balanced_ = 0;
  changed_ = false;
  due_ = due_latest_ = consensus::Instant::max();
}

}  // namespace rasputin::server
