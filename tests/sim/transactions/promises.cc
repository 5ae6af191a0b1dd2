// See promises.h.

#include "tests/sim/transactions/promises.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "tests/sim/transactions/timeline.h"

namespace rasputin::sim::transactions {

Promises::Promises(Stage* stage) : stage_(stage) {
  stage->cluster.AddDescriptorListener(
      [this](int, const range::RangeDescriptor& range, bool) { OnDescriptor(range); });
}

void Promises::SetRetention(RealTime retention) {
  retention_ = retention;
  retained_from_ = stage_->newest;
}

void Promises::OnDescriptor(const range::RangeDescriptor& range) {
  range::RangeDescriptor& known = ranges_[range.range_id()];
  if (known.generation() >= range.generation()) return;
  if (known.has_merge() && known.end_key() != range.end_key()) {
    // Nobody sees when the autopilot begins a merge.
    const RealTime asked =
        stage_->cluster.options().autopilot.enabled ? 0 : merges_asked_[range.range_id()];
    merges_.push_back({std::string(api::UserKeyOf(known.end_key())), asked, stage_->now()});
  }
  known = range;
}

bool Promises::MayBeCut(const Hold& hold) const {
  return std::any_of(merges_.begin(), merges_.end(), [&hold](const Merge& merge) {
    const bool holds_both = hold.span.Has(merge.border) && hold.span.start != merge.border;
    return !holds_both && merge.asked <= hold.given && merge.done >= hold.asked;
  });
}

void Promises::Check(const Reply& reply, const Span& span, uint64_t version, RealTime asked) {
  if (reply.reason != v1::ERROR_REASON_HISTORY_GONE) return;
  stage_->Hit(Situation::kHistoryGone);
  const auto violate = [&](const std::string& promise) {
    stage_->Violate("Kept History", absl::StrCat("version ", VersionText(version),
                                                 " is refused at ", VersionText(stage_->newest),
                                                 " despite ", promise, ": ", reply.message));
  };
  if (retention_ != 0 &&
      version >= std::max(retained_from_, stage_->newest - VersionsIn(retention_))) {
    violate(absl::StrCat("a retention of ", retention_ / kMillisecond, " ms"));
  }
  for (const Hold& hold : holds_) {
    if (open_ends_ > 0 || hold.asked < ended_at_) continue;
    if (!hold.span.Covers(span) || version < hold.from || asked < hold.given ||
        stage_->newest >= hold.until || MayBeCut(hold))
      continue;
    violate(
        absl::StrCat("a hold from ", VersionText(hold.from), " until ", VersionText(hold.until)));
  }
}

}  // namespace rasputin::sim::transactions
