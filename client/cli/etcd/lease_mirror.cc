// See lease_mirror.h.

#include "client/cli/etcd/lease_mirror.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

namespace rasputin::client::etcd {
namespace {

// It is in force only for a lease that ends in etcd in the last moments of an import.
constexpr int64_t kProvisionalSeconds = 1;
// The watch must be read meanwhile, or a compaction could overtake it.
constexpr size_t kLookupsBetweenCatchUps = 256;

}  // namespace

absl::Status LeaseMirror::Adopt() {
  const absl::StatusOr<std::vector<int64_t>> ids = target_->ListLeases();
  if (!ids.ok()) return ids.status();
  for (const int64_t id : *ids) leases_[id] = Known();
  return absl::OkStatus();
}

absl::Status LeaseMirror::Use(int64_t id) {
  const auto [lease, is_new] = leases_.try_emplace(id);
  lease->second.state = State::kDoubtful;
  return is_new ? Store(id, kProvisionalSeconds) : absl::OkStatus();
}

void LeaseMirror::NoteEnd(int64_t id) {
  if (const auto lease = leases_.find(id); lease != leases_.end()) {
    lease->second.state = State::kEnded;
  }
}

absl::Status LeaseMirror::Compare(const std::function<absl::Status()>& catch_up) {
  const absl::StatusOr<std::vector<int64_t>> listed = source_->ListLeases();
  if (!listed.ok()) return listed.status();
  for (auto& [id, lease] : leases_) {
    if (!std::binary_search(listed->begin(), listed->end(), id)) lease.state = State::kEnded;
  }
  size_t lookups = 0;
  for (const int64_t id : *listed) {
    const auto lease = leases_.find(id);
    if (lease != leases_.end() && lease->second.state == State::kCertain) continue;
    absl::Status status = LookUp(id);
    if (status.ok() && ++lookups % kLookupsBetweenCatchUps == 0) status = catch_up();
    if (!status.ok()) return status;
  }
  // The keys of an ended lease go here. If one names the lease again, that is in doubt and stays.
  if (absl::Status status = catch_up(); !status.ok()) return status;
  const std::vector<int64_t> ended = IdsIn(State::kEnded);
  for (const int64_t id : ended) leases_.erase(id);
  return target_->RemoveLeases(ended);
}

absl::Status LeaseMirror::LookUpDoubtful() {
  for (const int64_t id : IdsIn(State::kDoubtful)) {
    if (absl::Status status = LookUp(id); !status.ok()) return status;
  }
  return absl::OkStatus();
}

bool LeaseMirror::IsSettled() const { return IdsIn(State::kDoubtful).empty(); }

std::vector<int64_t> LeaseMirror::Shortest(size_t count) const {
  std::set<std::pair<int64_t, int64_t>> chosen;
  for (const auto& [id, lease] : leases_) {
    if (lease.seconds != 0) chosen.emplace(lease.seconds, id);
    if (chosen.size() > count) chosen.erase(std::prev(chosen.end()));
  }
  std::vector<int64_t> ids;
  ids.reserve(chosen.size());
  for (const auto& [seconds, id] : chosen) ids.push_back(id);
  return ids;
}

// Only a list proves that a lease has ended: the leader of an old etcd may not know a new one yet.
absl::Status LeaseMirror::LookUp(int64_t id) {
  const absl::StatusOr<int64_t> seconds = source_->GrantedSeconds(id);
  if (!seconds.ok()) return seconds.status();
  if (*seconds == 0) return Use(id);
  Known& lease = leases_[id];
  const bool is_stored = lease.seconds == *seconds;
  lease = {*seconds, State::kCertain};
  return is_stored ? absl::OkStatus() : Store(id, *seconds);
}

absl::Status LeaseMirror::Store(int64_t id, int64_t seconds) {
  keyspace::v1::Lease lease;
  lease.set_id(id);
  lease.set_ttl_ms(static_cast<uint64_t>(seconds) * 1000);
  return target_->batch()->Add(lease);
}

std::vector<int64_t> LeaseMirror::IdsIn(State state) const {
  std::vector<int64_t> ids;
  for (const auto& [id, lease] : leases_) {
    if (lease.state == state) ids.push_back(id);
  }
  return ids;
}

}  // namespace rasputin::client::etcd
