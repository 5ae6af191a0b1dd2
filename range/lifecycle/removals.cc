// See removals.h.

#include "range/lifecycle/removals.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <variant>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::Message;
using storage::v1::AbsorbedRange;

constexpr consensus::Duration kRemovalRetry = std::chrono::seconds(1);
// A former leader waits this many lease durations for members to acknowledge its release. The
// second limit applies to members that are known to be alive.
constexpr int kReleaseLeases = 3;
constexpr int kReleaseLeasesAlive = 5;

}  // namespace

Removals::Removals(consensus::Duration lease_duration, Observer* observer, ReplicaTable* replicas,
                   Outbox* outbox, LeasePeers* peers, Tombstones* tombstones,
                   AbsorbedRanges* absorbed, ReplicaStarter* starter, UnknownRanges* unknown)
    : lease_duration_(lease_duration),
      observer_(observer),
      replicas_(replicas),
      outbox_(outbox),
      peers_(peers),
      tombstones_(tombstones),
      absorbed_(absorbed),
      starter_(starter),
      unknown_(unknown) {}

void Removals::Schedule(const ClockReading& now, const RangeDescriptor& descriptor,
                        ReplicaId up_to) {
  const RangeId range(descriptor.range_id());
  scheduled_.emplace(range, Removal{up_to, descriptor, now.boot, std::nullopt, {}});
}

void Removals::OnNotice(const ClockReading& now, const Message& message) {
  const Replica* replica = replicas_->Find(message.range);
  const auto& removed = std::get<consensus::Removed>(message.body);
  if (replica == nullptr || message.to != replica->self()) return;
  if (!removed.absorbed.empty()) return OnAbsorbed(now, *replica, removed.absorbed);
  if (removed.generation.value() <= replica->descriptor().generation()) return;
  Schedule(now, replica->descriptor(), replica->self());
}

absl::Status Removals::Run(const ClockReading& now, std::vector<RangeId>* removed) {
  for (auto it = scheduled_.begin(); it != scheduled_.end();) {
    const RangeId range = it->first;
    Removal& removal = it->second;
    if (now.boot < removal.at) {
      ++it;
      continue;
    }
    Replica* replica = replicas_->Find(range);
    if (removal.absorbed.has_value() &&
        (replica == nullptr || absorbed_->IsStillNeeded(*removal.absorbed))) {
      it = scheduled_.erase(it);
      continue;
    }
    if (replica != nullptr && MustStay(now, replica, &removal)) {
      ++it;
      continue;
    }
    const absl::StatusOr<bool> waits =
        removal.flush_ahead.Waits(now.boot, lease_duration_, tombstones_->engine());
    if (!waits.ok()) return waits.status();
    if (*waits) {
      removal.at = removal.flush_ahead.look_at();
      ++it;
      continue;
    }
    // The range may have split since the removal was scheduled.
    if (replica != nullptr) removal.descriptor = replica->descriptor();
    absl::Status status =
        tombstones_->DeleteState(removal.descriptor, removal.up_to, removal.absorbed);
    if (absl::IsResourceExhausted(status)) {
      removal.at = now.boot + kRemovalRetry;
      ++it;
      continue;
    }
    if (!status.ok()) return status;
    if (removal.absorbed.has_value()) absorbed_->Remember(*removal.absorbed);
    absorbed_->ForgetLeftover(range);
    starter_->ForgetOrphan(range);
    removed->push_back(range);
    if (replica != nullptr) replicas_->Drop(range, outbox_->answers());
    it = scheduled_.erase(it);
    ++removed_count_;
    observer_->OnRemoved(range);
    peers_->Update();
  }
  return absl::OkStatus();
}

bool Removals::MustStay(const ClockReading& now, Replica* replica, Removal* removal) {
  // A replica replays its splits first. Counter-example: a restart makes the engine forget a split,
  // and the replica is told at once that it has left. Only the child's log remains, which is
  // useless alone. If that happens on all of the child's stores, acknowledged writes are lost.
  if (replica->IsReplaying()) {
    replicas_->Wake(replica);
    removal->at = now.boot + lease_duration_ / 10;
    return true;
  }
  if (replicas_->Leads(replica->range())) {
    replica->group().core().Abdicate(now);  // [H-7]: nothing is served from here any more.
    replicas_->Wake(replica);
    removal->at = now.boot + lease_duration_;
    return true;
  }
  return WaitsForReleases(now, replica, removal);
}

void Removals::DropAbsorbed(const AbsorbedRange& absorbed, const RangeDescriptor& left) {
  const RangeId right(absorbed.range_id());
  absorbed_->Remember(absorbed);
  absorbed_->ForgetLeftover(right);
  // A scheduled removal would delete keys that now belong to `left`.
  scheduled_.erase(right);
  unknown_->Forget(right);
  if (Replica* replica = replicas_->Find(right); replica != nullptr) {
    replica->StopAbsorbed(left, outbox_->answers());
    replicas_->Drop(right, outbox_->answers());
    observer_->OnRemoved(right);
  }
}

// A leftover replica goes unless a local merge still needs it. In that case it gets another notice
// later, or a snapshot supersedes it.
void Removals::OnAbsorbed(const ClockReading& now, const Replica& replica,
                          const absl::Cord& encoded) {
  AbsorbedRange absorbed;
  if (!absorbed.ParseFromString(std::string(encoded)) ||
      absorbed.range_id() != replica.range().value() ||
      absorbed.start_key().size() < CollectionPrefix(0).size()) {
    return;
  }
  if (absorbed_->IsStillNeeded(absorbed)) {
    absorbed_->NoteLeftover(replica.range(), std::move(absorbed));
    return;
  }
  Schedule(now, replica.descriptor(), replica.self());
  scheduled_.at(replica.range()).absorbed = std::move(absorbed);
}

// Followers that are bound to this replica do not campaign while its store lives [H-8].
// Counter-example to leaving after one lease: the store is cut off long enough to lose the
// releases, but too briefly for the promises to it to be withdrawn. Then nobody leads the range
// again.
//
// A member that still supports this store gets more time than one that is dead or will withdraw.
// That wait ends too, because the member may have left the range and be unable to answer.
bool Removals::WaitsForReleases(const ClockReading& now, Replica* replica, Removal* removal) {
  if (!replica->started()) return false;
  const consensus::Core& core = replica->group().core();
  if (!core.releasing(/*alive=*/false)) return false;
  if (removal->waits_until == consensus::Instant{}) {
    removal->waits_until = now.boot + kReleaseLeases * lease_duration_;
  }
  const auto longer = (kReleaseLeasesAlive - kReleaseLeases) * lease_duration_;
  const bool waits = now.boot < removal->waits_until ||
                     (now.boot < removal->waits_until + longer && core.releasing(/*alive=*/true));
  if (!waits) return false;
  replicas_->Wake(replica);
  removal->at = now.boot + lease_duration_ / 4;
  return true;
}

void Removals::ScheduleAfterLease(const ClockReading& now, const RangeDescriptor& descriptor,
                                  ReplicaId up_to) {
  Schedule(now, descriptor, up_to);
  scheduled_.at(RangeId(descriptor.range_id())).at = now.boot + lease_duration_;
}

bool Removals::WillDeleteKeysOf(const RangeDescriptor& descriptor) const {
  return std::any_of(scheduled_.begin(), scheduled_.end(), [&](const auto& entry) {
    return Overlaps(entry.second.descriptor, descriptor);
  });
}

Instant Removals::NextDeadline() const {
  Instant at = Instant::max();
  for (const auto& [range, removal] : scheduled_) at = std::min(at, removal.at);
  return at;
}

}  // namespace rasputin::range
