// See keyspace_survey.h.

#include "client/cli/backup/keyspace_survey.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace rasputin::client::backup {

bool KeyspaceSurvey::Add(const Record& record) {
  if (record.position().empty()) AddKey(record);
  if (record.position() == kKeyspaceUsersPosition) return AddUsers(record);
  if (record.position() == kNoLeasesPosition) {
    for (const int64_t id : LeaseIds()) {
      leases_.at(id).lives = false;
      DropIfGone(id);
    }
  }
  if (record.position() != kLeasePosition) return true;
  keyspace::v1::Lease saved;
  if (!ParseLeaseRecord(record, &saved)) return false;
  Lease& lease = leases_[saved.id()];
  lease.lives = saved.ttl_ms() != 0;
  if (lease.lives) {
    lease.ttl_ms = saved.ttl_ms();
    lease.user = saved.user();
  }
  DropIfGone(saved.id());
  return true;
}

void KeyspaceSurvey::AddKey(const Record& record) {
  const auto id = static_cast<int64_t>(record.deleted() ? 0 : record.lease_id());
  if (id == 0 && lease_of_key_.empty()) return;
  if (id != 0) ++leases_[id].keys;
  const size_t key = std::hash<std::string>()(record.key());
  if (const auto before = lease_of_key_.find(key); before != lease_of_key_.end()) {
    --leases_[before->second].keys;
    DropIfGone(before->second);
    lease_of_key_.erase(before);
  }
  if (id != 0) lease_of_key_[key] = id;
}

bool KeyspaceSurvey::AddUsers(const Record& record) {
  keyspace::v1::Key key;
  if (!key.ParseFromString(record.value())) return false;
  if (const auto kind = static_cast<UsersPart>(key.version()); kind != UsersPart::kFurther) {
    const auto known_at = static_cast<uint64_t>(key.create_revision());
    if (known_at != users_.known_at) earlier_users_ = std::move(users_);
    users_ = {{}, kind == UsersPart::kForbidden, known_at};
  }
  if (!users_.parts.empty()) users_.parts.back().clear_enabled();
  return users_.parts.emplace_back().ParseFromString(key.value());
}

uint64_t KeyspaceSurvey::ChooseUsers(uint64_t checkpoint) {
  const uint64_t known_at = users_.known_at;
  // A follower saves the users again whenever it starts.
  if (known_at <= checkpoint ||
      std::equal(users_.parts.begin(), users_.parts.end(), earlier_users_.parts.begin(),
                 earlier_users_.parts.end(), [](const auto& a, const auto& b) {
                   return a.SerializeAsString() == b.SerializeAsString();
                 }))
    return 0;
  const bool earlier_protect = earlier_users_.authenticates() && !earlier_users_.are_forbidden;
  if (earlier_protect || !users_.authenticates()) users_ = std::move(earlier_users_);
  return known_at;
}

void KeyspaceSurvey::DropIfGone(int64_t id) {
  const auto lease = leases_.find(id);
  if (!lease->second.lives && lease->second.keys == 0) leases_.erase(lease);
}

std::vector<int64_t> KeyspaceSurvey::LeaseIds() const {
  std::vector<int64_t> ids;
  ids.reserve(leases_.size());
  for (const auto& [id, lease] : leases_) ids.push_back(id);
  std::sort(ids.begin(), ids.end());
  return ids;
}

keyspace::v1::Lease KeyspaceSurvey::LeaseOf(int64_t id) const {
  keyspace::v1::Lease lease;
  lease.set_id(id);
  lease.set_ttl_ms(leases_.at(id).ttl_ms);
  lease.set_user(leases_.at(id).user);
  return lease;
}

}  // namespace rasputin::client::backup
