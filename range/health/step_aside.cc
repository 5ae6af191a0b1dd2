// See step_aside.h.

#include "range/health/step_aside.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "consensus/core/core.h"
#include "range/types/health.h"

namespace rasputin::range {
namespace {

// Ten passes in a lease hand over 2,500 ranges a second, which the successors' elections bear.
constexpr int kPassesPerLease = 10;
constexpr int kHandoversPerPassMax = 500;
// A range takes no writes until its successor has caught up.
constexpr uint64_t kSuccessorLagMax = 1024;
// A store with more may be about to stall too, and could then not even begin to serve reads.
constexpr double kSuccessorPressureMax = 0.6;
constexpr consensus::Duration kHandoverPauseMax = std::chrono::minutes(10);

}  // namespace

consensus::Instant StepAside::NextDeadline() const {
  return IsSick(replicas_->context().health.own.fitness) ? due_ : consensus::Instant::max();
}

void StepAside::Run(const ClockReading& now, bool is_stalled) {
  const ReplicaContext& context = replicas_->context();
  if (!IsSick(context.health.own.fitness)) return backoffs_.clear();
  if (now.boot < due_) return;
  due_ = now.boot + context.lease_duration / kPassesPerLease;
  int begun = 0;
  for (const auto& [range, replica] : replicas_->all()) {
    if (!replicas_->Leads(range)) continue;
    Backoff& backoff = backoffs_[range];
    if (now.boot < backoff.until) continue;
    const consensus::ReplicaId successor = ChooseSuccessor(now, *replica);
    if (!successor.IsSet()) continue;
    consensus::Core& core = replica->group().core();
    // A handover waits until the leader has applied its whole log.
    if (is_stalled && core.applied_index() != core.last_index()) {
      core.Abdicate(now);
    } else if (!core.TransferLeadership(now, successor)) {
      continue;
    }
    replicas_->Wake(replica.get());
    backoff.pause =
        std::max(std::min(2 * backoff.pause, kHandoverPauseMax), 2 * context.lease_duration);
    backoff.until = now.boot + backoff.pause;
    ++begun_count_;
    if (++begun == kHandoversPerPassMax) return;
  }
}

consensus::ReplicaId StepAside::ChooseSuccessor(const ClockReading& now,
                                                const Replica& leader) const {
  const Health& health = replicas_->context().health;
  const consensus::Core& core = leader.group().core();
  std::vector<consensus::ReplicaId> best;
  std::pair<Fitness, bool> best_rank;
  for (const consensus::MemberProgress& member : core.ListProgress(now)) {
    if (member.id == leader.self() || !core.configuration().IsVoter(member.id) ||
        !member.supported || member.needs_snapshot ||
        member.match.value() + kSuccessorLagMax < core.commit_index().value()) {
      continue;
    }
    const Condition peer = health.OfPeer(core.configuration().Find(member.id)->store);
    const Fitness fitness = peer.fitness;
    if (peer.pressure > kSuccessorPressureMax) continue;
    if (fitness >= health.own.fitness) continue;
    const std::pair<Fitness, bool> rank(fitness, member.match < core.commit_index());
    if (!best.empty() && rank > best_rank) continue;
    if (std::exchange(best_rank, rank) != rank) best.clear();
    best.push_back(member.id);
  }
  return best.empty() ? consensus::ReplicaId() : best[begun_count_ % best.size()];
}

}  // namespace rasputin::range
