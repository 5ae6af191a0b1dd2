// See rights_follower.h.
//
// An entry that changes between two pages moves to the end of the feed, and is read again there. So
// the pages up to the last one add up to the state at the time of that one. Earlier pages alone do
// not: they may hold a user's new role, but not yet the deletion of that role's old grants.

#include "server/front/directory/rights_follower.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "range/meta/access_keys.h"

namespace rasputin::server {
namespace {

// The first page is small, so that small clusters and the simulator also read in several pages.
constexpr uint32_t kFirstPageEntries = 4;
constexpr uint32_t kPageEntries = 500;
constexpr Duration kReadDuration = std::chrono::seconds(5);
constexpr Duration kRetryPeriod = std::chrono::seconds(1);

}  // namespace

RightsFollower::RightsFollower(Duration period, RightsPort* port, MetaClient* meta)
    : period_(period), port_(port), meta_(meta) {
  if (port_ != nullptr) *next_.mutable_after() = port_->Confirmed();
}

storage::v1::AccessPosition RightsFollower::OnChange(const storage::v1::AccessPosition& change) {
  if (port_ == nullptr) return {};
  if (!range::Includes(next_.after(), change)) due_ = Instant::min();
  return port_->Confirmed();
}

Instant RightsFollower::NextDeadline() const {
  return port_ == nullptr || busy_ ? Instant::max() : due_;
}

bool RightsFollower::Run(const ClockReading& now) {
  if (now.boot < NextDeadline()) return false;
  busy_ = true;
  due_ = now.boot + period_;
  storage::v1::MetaQuery query;
  *query.mutable_access()->mutable_changes() = next_;
  query.set_limit(entries_.empty() ? kFirstPageEntries : kPageEntries);
  meta_->Query(now, query, now.boot + kReadDuration,
               [this, now](const ClockReading&, const RangeAnswer& answer,
                           storage::v1::MetaQueryResult result) {
                 busy_ = false;
                 const range::Outcome outcome = answer.response.outcome;
                 // A leader that does not know the query proves that the cluster has no rights yet.
                 const bool old_leader =
                     outcome == range::Outcome::kInvalidArgument && next_.after().revision() == 0;
                 if (outcome == range::Outcome::kOk || old_leader) {
                   return OnPage(now, std::move(*result.mutable_access()));
                 }
                 due_ = std::min(due_, now.boot + kRetryPeriod);
               });
  return true;
}

void RightsFollower::OnPage(const ClockReading& asked_at, storage::v1::AccessPage page) {
  const storage::v1::AccessPosition& position = page.head().position();
  if (page.from_start()) {
    from_start_ = true;
    entries_.clear();
    next_.set_began_at_revision(position.revision());
  }
  *next_.mutable_after() = position;
  for (storage::v1::AccessEntry& entry : *page.mutable_entries()) {
    if (page.more()) next_.mutable_after()->set_revision(entry.revision());
    entries_[entry.key()].Swap(&entry);
  }
  if (page.more()) {
    due_ = Instant::min();
    return;
  }
  RightsUpdate update;
  update.position = position;
  update.from_start = std::exchange(from_start_, false);
  update.read_at = asked_at;
  for (auto& [key, entry] : entries_) update.entries.push_back(std::move(entry));
  entries_.clear();
  port_->OnRights(std::move(update));
}

}  // namespace rasputin::server
