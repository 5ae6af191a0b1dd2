// See backup_watch.h.

#include "server/front/autopilot/backup_watch.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/restores/idempotency_name.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/services/backups/backup_list_calls.h"

namespace rasputin::server {
namespace {

constexpr Duration kCoverCheckPause = std::chrono::seconds(5);
constexpr uint32_t kCoverCheckPage = 256;
// A longer list of names may have been cut, and so tells nothing.
constexpr size_t kWholeCoversBytesMax = 3500;

bool IsAwaitedBackup(const backup::v1::Backup& one) { return one.overdue_after_ms() != 0; }

bool IsMeantForAll(const backup::v1::Backup& one) {
  return IsAwaitedBackup(one) && one.collections().empty();
}

bool MayCoverAll(const backup::v1::Backup& one) {
  size_t bytes = 0;
  for (const std::string& name : one.covers()) bytes += name.size() + 2;
  return IsAwaitedBackup(one) &&
         (bytes > kWholeCoversBytesMax || std::ranges::count(one.covers(), "*") > 0);
}

// Returns the problem of the backups that are meant for all collections, or "".
std::string DescribeUncovered(const std::vector<backup::v1::Backup>& backups,
                              const std::vector<std::string>& collections) {
  std::set<std::string> covers;
  for (const backup::v1::Backup& one : backups) {
    if (IsAwaitedBackup(one)) covers.insert(one.covers().begin(), one.covers().end());
  }
  std::vector<std::string> missed;
  for (const std::string& name : collections) {
    bool is_covered = covers.contains(name);
    for (size_t size = 1; !is_covered && size <= name.size(); ++size)
      is_covered = covers.contains(name.substr(0, size) + '*');
    if (!is_covered) missed.push_back(name);
  }
  if (missed.empty()) return "";
  return absl::StrCat("its user may not read the collection '", missed.back(), "'",
                      missed.size() > 1 ? absl::StrCat(" and ", missed.size() - 1, " more") : "",
                      ", which no other backup saves; grant it `read` on `*`, or name what it "
                      "should save with --collection");
}

}  // namespace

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
    found.insert(found.end(), page->backups().begin(), page->backups().end());
    more = page->more();
  }
  std::string uncovered;
  if (std::ranges::any_of(found, IsMeantForAll) && std::ranges::none_of(found, MayCoverAll)) {
    co_await RefreshCollections(deadline);
    uncovered = DescribeUncovered(found, collections_);
  }
  for (backup::v1::Backup& one : found) {
    if (IsMeantForAll(one) && one.problem().empty()) one.set_problem(uncovered);
    one.clear_collections();
    one.clear_covers();
  }
  backups_ = std::move(found);
}

Task<> BackupWatch::RefreshCollections(Instant deadline) {
  if (now().boot < next_collections_) co_return;
  next_collections_ = now().boot + kCoverCheckPause;
  std::vector<std::string> names;
  storage::v1::MetaQuery query;
  query.set_collections(true);
  query.set_limit(kCoverCheckPage);
  query.set_from_id(1);
  for (bool more = true; more;) {
    const auto page = co_await meta_->Query(query, deadline);
    if (!page.ok()) co_return;
    for (const type::v1::Collection& one : page->collections()) {
      query.set_from_id(one.id() + 1);
      // A backup says by itself that it lacks the idempotency keys.
      if (IsOfUsers(one.type()) && one.ready() && !one.dropping() && one.closed_by() == 0 &&
          one.name() != api::kIdempotencyCollection)
        names.push_back(one.name());
    }
    more = page->more();
  }
  collections_ = std::move(names);
}

}  // namespace rasputin::server
