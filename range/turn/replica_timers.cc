// See replica_timers.h.

#include "range/turn/replica_timers.h"

#include <algorithm>
#include <iterator>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Instant;

}  // namespace

ReplicaTimers::ReplicaTimers(const StoreOptions* options, ReplicaTable* replicas)
    : options_(options), replicas_(replicas) {}

void ReplicaTimers::Reschedule(Replica* replica) {
  const Instant at = std::min(replica->group().core().NextDeadline(),
                              replica->WaiterDeadline(2 * options_->lease_duration));
  if (at >= replica->scheduled) return;  // The earlier timer leads here again.
  replica->scheduled = at;
  timers_.push({at, replica->range()});
}

void ReplicaTimers::WakeDue(const ClockReading& now) {
  ForgetEndedCampaigns();
  while (!timers_.empty() && timers_.top().at <= now.boot) {
    const Timer due = timers_.top();
    timers_.pop();
    Replica* replica = replicas_->Find(due.range);
    if (replica == nullptr || replica->scheduled != due.at) continue;
    replica->scheduled = Instant::max();
    const bool campaigns = replica->started() && replica->group().core().IsDueToCampaign(now);
    if (campaigns && !MayCampaign(due.range)) replica->group().core().PostponeCampaign(now);
    replicas_->Wake(replica);  // Something else may be due as well.
  }
}

// When a store dies, every range that it led needs an election. If all began at once, they would
// take longer than an attempt waits for its answers. All would fail and begin again, perhaps for
// ever.
bool ReplicaTimers::MayCampaign(RangeId range) {
  if (range.value() != kMetaRangeId && campaigners_.size() >= options_->campaigns_max) return false;
  campaigners_.insert(range);
  return true;
}

void ReplicaTimers::ForgetEndedCampaigns() {
  for (auto it = campaigners_.begin(); it != campaigners_.end();) {
    const Replica* replica = replicas_->Find(*it);
    const consensus::Role role = replica == nullptr || !replica->started()
                                     ? consensus::Role::kFollower
                                     : replica->group().core().role();
    const bool ended = role == consensus::Role::kFollower || role == consensus::Role::kLeader;
    it = ended ? campaigners_.erase(it) : std::next(it);
  }
}

}  // namespace rasputin::range
