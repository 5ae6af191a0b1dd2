// See permissions_follower.h.
//
// An entry that changes between two pages moves to the end of the feed, and is read again there. So
// the pages up to the last one add up to the state at the time of that one. Earlier pages alone do
// not: they may hold a user's new role, but not yet the deletion of that role's old grants.

#include "server/front/directory/permissions_follower.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "range/meta/access_keys.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {
namespace {

// The first page is small, so that small clusters and the simulator also read in several pages.
constexpr uint32_t kFirstPageEntries = 4;
constexpr uint32_t kPageEntries = 500;
constexpr Duration kPermissionsReadDuration = std::chrono::seconds(5);
constexpr Duration kRetryPeriod = std::chrono::seconds(1);

}  // namespace

PermissionsFollower::PermissionsFollower(PartList* parts, const FrontOptions* options,
                                         MetaClient* meta, PermissionsPort* port)
    : FrontPart(parts), options_(options), meta_(meta), port_(port) {
  if (port_ == nullptr) return;
  *next_.mutable_after() = port_->Confirmed();
  tasks_.Spawn(Follow());
}

storage::v1::AccessPosition PermissionsFollower::OnChange(
    const storage::v1::AccessPosition& change) {
  if (port_ == nullptr) return {};
  if (!range::Includes(next_.after(), change)) due_.Raise();
  return port_->Confirmed();
}

Task<> PermissionsFollower::Follow() {
  const Duration period = options_->permissions_period;
  while (true) {
    due_.Lower();
    const Instant began = now().boot;
    const bool succeeded = co_await ReadPage();
    const Duration wait = succeeded ? period : std::min(period, kRetryPeriod);
    co_await due_.Wait(began + wait);
  }
}

Task<bool> PermissionsFollower::ReadPage() {
  const ClockReading asked_at = now();
  storage::v1::MetaQuery query;
  *query.mutable_access()->mutable_changes() = next_;
  query.set_limit(entries_.empty() ? kFirstPageEntries : kPageEntries);
  auto result = co_await meta_->Query(std::move(query), asked_at.boot + kPermissionsReadDuration);
  if (!result.ok()) co_return false;
  TakePage(asked_at, std::move(*result->mutable_access()));
  co_return true;
}

void PermissionsFollower::TakePage(const ClockReading& asked_at, storage::v1::AccessPage page) {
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
    due_.Raise();
    return;
  }
  PermissionsUpdate update;
  update.position = position;
  update.from_start = std::exchange(from_start_, false);
  update.read_at = asked_at;
  for (auto& [key, entry] : entries_) update.entries.push_back(std::move(entry));
  entries_.clear();
  port_->OnPermissions(std::move(update));
}

}  // namespace rasputin::server
