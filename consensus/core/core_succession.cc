// The first campaign after a binding has expired, for which the voters take turns [H-20].
//
// These rules only set timers and repeat probes, so safety does not depend on them. If they do not
// lead to a leader, the random delays of core_election.cc take over.

#include <glog/logging.h>

#include <algorithm>

#include "consensus/core/core_impl.h"

namespace rasputin::consensus {
namespace {

// These are parts of D. A turn is long enough for a campaign with its two syncs.
constexpr int kTurnsPerLease = 20;
constexpr int kRepeatsPerLease = 100;
// Leases are extended every D/5, so two promises to a dead store end at most so far apart.
constexpr int kRepeatWindowsPerLease = 4;

}  // namespace

void Core::Impl::BeginSuccession() {
  CHECK(!IsBound()) << "[H-4] a bound replica has an election timer";
  lost_leader_ = hs_.bound_leader;
  repeats_until_ = now_.boot + options_.lease_duration / kRepeatWindowsPerLease;
  patient_ = false;
  const auto earlier = std::count_if(others_.begin(), others_.end(), [this](const Member& member) {
    return member.replica != lost_leader_ && configuration_.IsVoter(member.replica) &&
           GoesBefore(member.replica, options_.self);
  });
  const Duration wait = options_.lease_duration / kTurnsPerLease * earlier;
  election_at_ = AmVoter() ? now_.boot + wait : Instant::max();
}

// Without this, two voters whose probes cross would both hear "ok", and would split the vote.
void Core::Impl::GiveWayTo(ReplicaId prober) {
  if (!lost_leader_.IsSet() || !AmVoter() || IsBound()) return;
  if (role_ != Role::kFollower && role_ != Role::kProbing) return;
  if (!GoesBefore(prober, options_.self)) return;
  StopCampaign();
  election_at_ = now_.boot + options_.lease_duration / kTurnsPerLease;
}

// While the other binding may be about to expire too, the lost leader is not named as a hint.
// Otherwise the writes that wait for a leader would go to it, and their outcome would be unknown.
void Core::Impl::OnProbeMetBinding(ReplicaId from, ReplicaId bound_to) {
  // The lost leader answers itself, or another one was elected.
  if (from == lost_leader_ || bound_to != lost_leader_) lost_leader_ = ReplicaId();
  if (role_ != Role::kProbing) return;  // A quorum has said that it is not bound.
  if (!lost_leader_.IsSet() || now_.boot >= repeats_until_) {
    leader_ = bound_to;
    return;
  }
  const Instant repeat_at = now_.boot + options_.lease_duration / kRepeatsPerLease;
  attempt_resend_ = std::min(attempt_resend_, repeat_at);
  attempt_ends_ = now_.boot + AttemptWait();
}

void Core::Impl::RepeatProbes() {
  CHECK(role_ == Role::kProbing);
  for (const Member& member : others_) {
    const auto answer = probe_answers_.find(member.replica);
    if (answer == probe_answers_.end() || answer->second.status != ProbeStatus::kBound) continue;
    SendNow(member, ProbeRequest{attempt_, log_.Last()});
  }
}

}  // namespace rasputin::consensus
