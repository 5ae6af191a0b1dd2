// See colocation_requests.h.

#include "server/front/autopilot/colocation_requests.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "range/types/descriptor.h"

namespace rasputin::server {

bool ColocationRequests::IsActive(Instant now, const RangeDescriptor& left,
                                  const RangeDescriptor& right) const {
  const auto found = requests_.find(left.range_id());
  if (found == requests_.end() || found->second.HasExpired(now)) return false;
  const Request& request = found->second;
  return request.right_range_id == right.range_id() && request.middle_key == left.end_key() &&
         request.end_key == right.end_key();
}

uint64_t ColocationRequests::RightAgeSeconds(Instant now, uint64_t left_range_id) const {
  const Request& request = requests_.at(left_range_id);
  return request.right_age_seconds + (now - request.since) / std::chrono::seconds(1);
}

bool ColocationRequests::HasRoom(Instant now, uint64_t left_range_id) const {
  if (requests_.count(left_range_id) != 0) return true;
  const auto cooldown = cooldown_until_.find(left_range_id);
  return requests_.size() < kMax && (cooldown == cooldown_until_.end() || now >= cooldown->second);
}

bool ColocationRequests::AddOrRenew(Instant now, const RangeDescriptor& left,
                                    const RangeDescriptor& right, uint64_t right_age_seconds,
                                    const std::string& reason) {
  RemoveExpired(now);
  if (!HasRoom(now, left.range_id())) return false;
  const bool active = IsActive(now, left, right);
  Request& request = requests_[left.range_id()];
  if (!active) {
    request = {
        right.range_id(), left.end_key(), right.end_key(), right_age_seconds, now, now, now, ""};
  }
  request.renewed_at = now;
  request.checked_at = now;
  request.reason = reason;
  return !active;
}

void ColocationRequests::FollowCopy(Instant now, const RangeDescriptor& left,
                                    const RangeDescriptor& right) {
  const bool copies = std::ranges::any_of(right.replicas(), [&left](const auto& one) {
    return range::IsLearner(one) &&
           range::FindStore(left, consensus::StoreId(one.store_id())) != nullptr;
  });
  if (!copies || !IsActive(now, left, right)) return;
  Request& request = requests_.at(left.range_id());
  request.copied_for += now - std::exchange(request.renewed_at, now);
}

void ColocationRequests::RemoveExpired(Instant now) {
  for (auto it = cooldown_until_.begin(); it != cooldown_until_.end();) {
    it = now >= it->second ? cooldown_until_.erase(it) : std::next(it);
  }
  for (auto it = requests_.begin(); it != requests_.end();) {
    if (!it->second.HasExpired(now)) {
      ++it;
      continue;
    }
    if (it->second.IsTooOld(now)) cooldown_until_[it->first] = now + kCooldown;
    it = requests_.erase(it);
  }
}

std::vector<uint64_t> ColocationRequests::TakeDue(Instant now) {
  RemoveExpired(now);
  std::vector<uint64_t> due;
  for (auto& [left, request] : requests_) {
    if (now < request.checked_at + kRecheckInterval) continue;
    request.checked_at = now;
    due.push_back(left);
  }
  return due;
}

std::vector<type::v1::MergeWish> ColocationRequests::List(Instant now) const {
  std::vector<type::v1::MergeWish> list;
  for (const auto& [left, request] : requests_) {
    if (request.HasExpired(now)) continue;
    type::v1::MergeWish one;
    one.set_left_range_id(left);
    one.set_right_range_id(request.right_range_id);
    const auto standing =
        std::chrono::duration_cast<std::chrono::milliseconds>(now - request.since);
    one.set_standing_ms(static_cast<uint64_t>(std::max<int64_t>(standing.count(), 0)));
    one.set_reason(request.reason);
    list.push_back(std::move(one));
  }
  return list;
}

}  // namespace rasputin::server
