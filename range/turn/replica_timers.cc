// See replica_timers.h.

#include "range/turn/replica_timers.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Instant;

bool IsCampaigning(const Replica* replica) {
  if (replica == nullptr || !replica->started()) return false;
  const consensus::Role role = replica->group().core().role();
  return role != consensus::Role::kFollower && role != consensus::Role::kLeader;
}

}  // namespace

ReplicaTimers::ReplicaTimers(const StoreOptions* options, ReplicaTable* replicas)
    : options_(options), replicas_(replicas) {}

void ReplicaTimers::Reschedule(Replica* replica) {
  if (!campaigners_.empty() && !IsCampaigning(replica)) campaigners_.erase(replica->range());
  const Instant at = std::min(replica->group().core().NextDeadline(),
                              replica->WaiterDeadline(2 * options_->lease_duration));
  if (at >= replica->scheduled) return;  // The earlier timer leads here again.
  replica->scheduled = at;
  timers_.push({at, replica->range()});
}

void ReplicaTimers::WakeDue(const ClockReading& now) {
  ResumeCampaigns(now);
  while (!timers_.empty() && timers_.top().at <= now.boot) {
    const Timer due = timers_.top();
    timers_.pop();
    Replica* replica = replicas_->Find(due.range);
    if (replica == nullptr || replica->scheduled != due.at) continue;
    replica->scheduled = Instant::max();
    replicas_->Wake(replica);
  }
}

// When a store dies, every range that it led needs an election. If all began at once, they would
// take longer than an attempt waits for its answers. All would fail and begin again, perhaps for
// ever.
void ReplicaTimers::LimitCampaign(const ClockReading& now, Replica* replica) {
  consensus::Core& core = replica->group().core();
  if (replica->halt() != nullptr) core.Abdicate(now);  // A handover elects even a halted replica.
  if (!core.IsDueToCampaign(now)) return;
  if (replica->halt() != nullptr) return core.PostponeCampaign(now);
  const RangeId range = replica->range();
  if (core.configuration().voters.size() > 1 && YieldsElection(now.boot, range)) {
    return core.PostponeCampaign(now);
  }
  if (range.value() == kMetaRangeId || HasFreePlace() || campaigners_.count(range) != 0) {
    campaigners_.insert(range);
    return;
  }
  core.PostponeCampaign(now);
  if (queued_.insert(range).second) postponed_.push_back(range);
}

// It must not yield for ever, because it may be the only one that reaches a quorum.
bool ReplicaTimers::YieldsElection(Instant now, RangeId range) {
  if (!IsSick(replicas_->context().health.own.fitness)) {
    yields_.clear();
    return false;
  }
  Yield& yield = yields_[range];
  if (now >= std::exchange(yield.last, now) + 4 * options_->lease_duration) yield.since = now;
  return now < yield.since + options_->lease_duration / 2;
}

void ReplicaTimers::ResumeCampaigns(const ClockReading& now) {
  for (auto it = campaigners_.begin(); it != campaigners_.end();) {
    it = IsCampaigning(replicas_->Find(*it)) ? std::next(it) : campaigners_.erase(it);
  }
  while (CanResume()) {
    const RangeId range = postponed_.front();
    postponed_.pop_front();
    queued_.erase(range);
    Replica* replica = replicas_->Find(range);
    if (replica == nullptr || !replica->started()) continue;
    if (!replica->group().core().ResumeCampaign(now)) continue;
    campaigners_.insert(range);
    replicas_->Wake(replica);
  }
}

}  // namespace rasputin::range
