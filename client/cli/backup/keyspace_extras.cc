// See keyspace_extras.h.

#include "client/cli/backup/keyspace_extras.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace rasputin::client::backup {
namespace {

constexpr int kPausePerListingTime = 10;
// This many leases come in one page.
constexpr uint64_t kFewLeasesMax = 1000;
constexpr std::chrono::seconds kDeniedUsersPause{20};

size_t HashOfLease(const keyspace::v1::Lease& lease) {
  return std::hash<std::string>()(lease.SerializeAsString()) | 1;
}

}  // namespace

absl::Status KeyspaceExtras::Save(const keyspace::v1::DescribeResponse& state, const Add& add) {
  if (absl::Status status = SaveUsers(state, add); !status.ok()) return status;
  if (std::exchange(ends_leases_, false)) {
    if (absl::Status status = add(kNoLeasesPosition, "", 0); !status.ok()) return status;
  }
  if (state.leases() == 0 && leases_.empty()) return absl::OkStatus();
  const auto began = std::chrono::steady_clock::now();
  const bool few_differ = state.leases() != leases_.size() && state.leases() <= kFewLeasesMax;
  if (began < next_listing_ && !few_differ) return absl::OkStatus();
  if (absl::Status status = SaveLeases(add); !status.ok()) return status;
  const auto now = std::chrono::steady_clock::now();
  next_listing_ = now + (now - began) * kPausePerListingTime;
  return absl::OkStatus();
}

absl::Status KeyspaceExtras::SaveLeases(const Add& add) {
  for (auto& [id, lease] : leases_) lease.listed = false;
  keyspace::v1::DumpRequest request;
  request.set_leases(true);
  absl::Status status =
      keyspace_->Dump(&request, [&](const auto& page) { return SavePage(page, add); });
  for (auto it = leases_.begin(); status.ok() && it != leases_.end();) {
    const auto lease = it++;
    if (lease->second.listed) continue;
    keyspace::v1::Lease ended;
    ended.set_id(lease->first);
    if (lease->second.hash != 0) status = add(kLeasePosition, ended.SerializeAsString(), 0);
    if (status.ok()) leases_.erase(lease);
  }
  return status;
}

absl::Status KeyspaceExtras::SaveLease(int64_t id, const Add& add) {
  if (leases_.contains(id)) return absl::OkStatus();
  // The page begins at this id, and brings the next leases along.
  keyspace::v1::DumpRequest request;
  request.set_leases(true);
  request.set_resume_key(absl::StrCat(static_cast<uint64_t>(id)));
  const absl::StatusOr<keyspace::v1::DumpResponse> page = keyspace_->DumpPage(request);
  const absl::Status status = page.ok() ? SavePage(*page, add) : page.status();
  if (status.ok()) leases_.try_emplace(id);
  return status;
}

absl::Status KeyspaceExtras::SavePage(const keyspace::v1::DumpResponse& page, const Add& add) {
  for (const keyspace::v1::Lease& lease : page.leases()) {
    const size_t hash = HashOfLease(lease);
    const auto saved = leases_.find(lease.id());
    if (saved == leases_.end() || saved->second.hash != hash) {
      const absl::Status status = add(kLeasePosition, lease.SerializeAsString(), 0);
      if (!status.ok()) return status;
    }
    leases_[lease.id()] = {hash, true};
  }
  return absl::OkStatus();
}

// The pages are read first and then added, so that no restore finds only a part of them.
absl::Status KeyspaceExtras::SaveUsers(const keyspace::v1::DescribeResponse& state,
                                       const Add& add) {
  const std::pair present(state.users_revision(), state.authenticates());
  const auto now = std::chrono::steady_clock::now();
  if (present == saved_users_ && (!users_retry_at_.has_value() || now < *users_retry_at_))
    return absl::OkStatus();
  std::vector<keyspace::v1::Users> parts;
  keyspace::v1::DumpRequest request;
  request.set_users(true);
  absl::Status status = keyspace_->Dump(&request, [&](const keyspace::v1::DumpResponse& page) {
    parts.push_back(page.users());
    return absl::OkStatus();
  });
  UsersPart kind = UsersPart::kFirst;
  const bool is_denied = absl::IsPermissionDenied(status);
  if (is_denied) {
    users_retry_at_ = now + kDeniedUsersPause;
    if (present == saved_users_) return absl::OkStatus();
    note_ = absl::StrCat("the users and roles of the keyspace '", name_,
                         "' are not saved, because that needs the right admin");
    kind = UsersPart::kForbidden;
    parts.assign(1, {});
    parts[0].set_enabled(state.authenticates());
    status = absl::OkStatus();
  }
  for (size_t i = 0; status.ok() && i < parts.size(); ++i) {
    status = add(kKeyspaceUsersPosition, parts[i].SerializeAsString(),
                 static_cast<int64_t>(std::exchange(kind, UsersPart::kFurther)));
  }
  if (status.ok()) saved_users_ = present;
  if (status.ok() && !is_denied) users_retry_at_.reset();
  return status;
}

std::string KeyspaceExtras::TakeNote() { return std::exchange(note_, {}); }

}  // namespace rasputin::client::backup
