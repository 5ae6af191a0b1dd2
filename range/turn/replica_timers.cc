// See replica_timers.h.

#include "range/turn/replica_timers.h"

#include <algorithm>
#include <utility>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Instant;

// The hopeless lane has this part of the other's places.
constexpr size_t kHopelessShare = 8;

}  // namespace

ReplicaTimers::ReplicaTimers(const StoreOptions* options, ReplicaTable* replicas)
    : options_(options), replicas_(replicas) {}

void ReplicaTimers::Reschedule(Replica* replica) {
  for (Lane* lane : {&hopeful_, &hopeless_}) {
    if (!lane->running.empty() && !KeepsPlace(replica)) lane->running.erase(replica->range());
  }
  const Instant at = std::min(replica->group().core().NextDeadline(),
                              replica->WaiterDeadline(2 * options_->lease_duration));
  if (at >= replica->scheduled) return;  // The earlier timer leads here again.
  replica->scheduled = at;
  timers_.push({at, replica->range()});
}

void ReplicaTimers::WakeDue(const ClockReading& now) {
  may_vote_ = replicas_->context().leases->MayVote(now);
  ResumeCampaigns(now, &hopeful_);
  ResumeCampaigns(now, &hopeless_);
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
  if (replica->halt() != nullptr) return core.DelayCampaign(now);
  const RangeId range = replica->range();
  if (hopeful_.running.contains(range) || hopeless_.running.contains(range)) return;
  if (core.configuration().voters.size() > 1 && YieldsElection(now.boot, range)) {
    return core.DelayCampaign(now);
  }
  Lane* lane = LaneOf(*replica);
  if (range.value() == kMetaRangeId || HasFreePlace(*lane)) {
    lane->running.insert(range);
    return;
  }
  core.PostponeCampaign(now);
  if (queued_.insert(range).second) lane->waiting.push_back(range);
}

// Those that are still hopeless go back when their turn comes.
void ReplicaTimers::OnContactGained() {
  hopeful_.waiting.insert(hopeful_.waiting.end(), hopeless_.waiting.begin(),
                          hopeless_.waiting.end());
  hopeless_.waiting.clear();
}

ReplicaTimers::Lane* ReplicaTimers::LaneOf(const Replica& replica) {
  return replica.group().core().HasContactQuorum() ? &hopeful_ : &hopeless_;
}

bool ReplicaTimers::HasFreePlace(const Lane& lane) const {
  return lane.running.size() * (&lane == &hopeless_ ? kHopelessShare : 1) < options_->campaigns_max;
}

// While the store may not vote, a core that is due looks again and again. Only those with a place
// do so, and none gives it up, because the next one could do no better.
bool ReplicaTimers::KeepsPlace(const Replica* replica) const {
  if (replica == nullptr || !replica->started()) return false;
  const consensus::Role role = replica->group().core().role();
  return !may_vote_ || (role != consensus::Role::kFollower && role != consensus::Role::kLeader);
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

void ReplicaTimers::ResumeCampaigns(const ClockReading& now, Lane* lane) {
  std::erase_if(lane->running, [this](RangeId id) { return !KeepsPlace(replicas_->Find(id)); });
  while (CanResume(*lane)) {
    const RangeId range = lane->waiting.front();
    lane->waiting.pop_front();
    Replica* replica = replicas_->Find(range);
    const bool runs = replica != nullptr && replica->started();
    if (runs && lane == &hopeful_ && LaneOf(*replica) == &hopeless_) {
      hopeless_.waiting.push_back(range);
      continue;
    }
    queued_.erase(range);
    if (!runs || !replica->group().core().ResumeCampaign(now)) continue;
    lane->running.insert(range);
    replicas_->Wake(replica);
  }
}

}  // namespace rasputin::range
