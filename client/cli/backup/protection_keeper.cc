// See protection_keeper.h.

#include "client/cli/backup/protection_keeper.h"

#include <algorithm>
#include <utility>

namespace rasputin::client::backup {
namespace {

// [T-62] After a longer pause, a cluster that is short of space may end a protected timestamp.
constexpr std::chrono::milliseconds kRenewalPauseMax = std::chrono::seconds(60);

// The cluster protects a new collection only for a while, and the follower may not be looking.
void AddNewCollections(Source* source, Cursors* cursors) {
  absl::StatusOr<Source::Collections> listed = source->List(source->options().collections);
  if (!listed.ok()) return;
  for (const service::Cursor& cursor : *cursors) listed->erase(cursor.collection_id());
  for (const auto& [id, collection] : *listed) {
    if (collection.created_version() != 0)
      cursors->push_back(CursorOf(collection, collection.created_version()));
  }
}

}  // namespace

ProtectionKeeper::ProtectionKeeper(Source* source, std::chrono::milliseconds hold)
    : source_(source),
      hold_(hold),
      renewal_("backup-hold", std::chrono::milliseconds(100), [this] { RenewIfDue(); }) {}

void ProtectionKeeper::Keep(Cursors cursors) {
  const std::lock_guard<std::mutex> lock(mutex_);
  cursors_ = std::move(cursors);
  renewed_at_ = std::chrono::steady_clock::now();
}

void ProtectionKeeper::RenewIfDue() {
  const std::chrono::milliseconds lasts = hold_.count() == 0 ? source_->default_hold() : hold_;
  const auto now = std::chrono::steady_clock::now();
  std::unique_lock<std::mutex> lock(mutex_);
  if (now < renewed_at_ + std::min(lasts / 10, kRenewalPauseMax)) return;
  renewed_at_ = now;
  Cursors cursors = cursors_;
  lock.unlock();
  if (!cursors.empty() && source_->options().follow) AddNewCollections(source_, &cursors);
  const auto renew = [this](const Cursors& some) {
    return source_->Poll(some, 0, hold_, [](auto...) { return absl::OkStatus(); }).status();
  };
  if (!absl::IsPermissionDenied(renew(cursors))) return;
  // One collection that the user may not read must not cost the others their history.
  for (const service::Cursor& cursor : cursors) renew({cursor}).IgnoreError();
}

}  // namespace rasputin::client::backup
