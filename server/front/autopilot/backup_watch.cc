// See backup_watch.h.

#include "server/front/autopilot/backup_watch.h"

#include <chrono>
#include <utility>

#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/backups/backup_list_calls.h"

namespace rasputin::server {

std::vector<backup::v1::Backup> BackupWatch::List(const ClockReading& now) const {
  if (!leads()) return {};
  std::vector<backup::v1::Backup> aged = backups_;
  for (backup::v1::Backup& one : aged) SetBackupAge(now, &one);
  return aged;
}

Task<> BackupWatch::Lead() {
  backups_.clear();
  while (options_->backups_period > Duration::zero()) {
    co_await Refresh();
    co_await Sleep(options_->backups_period);
  }
}

Task<> BackupWatch::Refresh() {
  const Instant deadline = now().boot + std::chrono::seconds(10);
  std::vector<backup::v1::Backup> found;
  for (bool more = true; more;) {
    storage::v1::MetaQuery query;
    query.set_backups_after(found.empty() ? "" : found.back().name());
    auto page = co_await meta_->Query(std::move(query), deadline);
    if (!page.ok()) co_return;
    for (backup::v1::Backup& one : *page->mutable_backups()) {
      one.clear_collections();
      found.push_back(one);
    }
    more = page->more();
  }
  backups_ = std::move(found);
}

}  // namespace rasputin::server
