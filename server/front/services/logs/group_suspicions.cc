// See group_suspicions.h.

#include "server/front/services/logs/group_suspicions.h"

#include <algorithm>

namespace rasputin::server {

GroupSuspicions::GroupSuspicions(const LogGroupRows& group) {
  for (const auto& [partition, rows] : group.partitions) {
    if (!rows.suspicion.has_value() || rows.next() >= rows.bounds.end_offset()) continue;
    const Suspicion suspicion(rows.suspicion, rows.next());
    if (!suspicion.comes_alone()) continue;
    suspects_.push_back({partition, rows.claim, suspicion, *rows.suspicion});
    if (rows.claim != 0 && suspicion.in_hand() != 0) held_.push_back(suspicion);
  }
}

// The leases of one process end one by one, so the other partition may already have a new claim.
Suspicion::OtherCauses GroupSuspicions::CausesBeside(uint32_t partition,
                                                     const Suspicion& own) const {
  Suspicion::OtherCauses causes;
  for (const Suspect& other : suspects_) {
    if (other.partition == partition) continue;
    const uint64_t delivered_ms = other.suspicion.delivered_ms();
    const bool ended_since = delivered_ms != 0 && (other.claim >> 16) >= own.delivered_ms();
    causes.overlapped |= other.suspicion.in_hand() != 0 || ended_since;
    causes.last_delivered_ms = std::max(causes.last_delivered_ms, delivered_ms);
  }
  return causes;
}

bool GroupSuspicions::MustWait(const Suspicion& own, uint64_t stuck_before_ms) const {
  return own.in_hand() == 0 && std::ranges::any_of(held_, [&](const Suspicion& other) {
           return (own.is_exclusive() || other.is_exclusive()) &&
                  other.delivered_ms() >= stuck_before_ms;
         });
}

// The next claim of a free partition may make its record exclusive.
std::map<uint32_t, std::string> GroupSuspicions::RivalsOf(uint32_t partition,
                                                          const Suspicion& own) const {
  std::map<uint32_t, std::string> rivals;
  if (own.in_hand() != 0) return rivals;
  for (const Suspect& other : suspects_) {
    if (other.partition == partition) continue;
    if (own.is_exclusive() || other.suspicion.is_exclusive() || other.claim == 0)
      rivals[other.partition] = other.stored.SerializeAsString();
  }
  return rivals;
}

}  // namespace rasputin::server
