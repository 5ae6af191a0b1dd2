// See group_runner.h.

#include "range/turn/group_runner.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "consensus/driver/group.h"
#include "range/turn/read_permits.h"
#include "range/types/request.h"

namespace rasputin::range {
namespace {

using consensus::log::Lsn;

// A turn is expected to be like the last one, but a burst must not hold memory for ever.
constexpr size_t kReservedItemsMax = 256;

}  // namespace

GroupRunner::GroupRunner(consensus::Duration lease_duration, consensus::log::SharedLog* log,
                         Observer* observer, ReplicaTable* replicas, Outbox* outbox,
                         ReplicaTimers* timers, Applier* applier, ReadServer* reads,
                         LogTruncator* truncator, OutgoingSnapshots* outgoing)
    : lease_duration_(lease_duration),
      log_(log),
      observer_(observer),
      replicas_(replicas),
      outbox_(outbox),
      timers_(timers),
      applier_(applier),
      reads_(reads),
      truncator_(truncator),
      outgoing_(outgoing) {
  replicas_->OnDrop([this](Replica* replica) { ForgetAppends(replica); });
}

absl::Status GroupRunner::RunAwake(const ClockReading& now) {
  const std::vector<Replica*> groups = replicas_->TakeAwake();
  consensus::TurnEffects& effects = *outbox_->effects();
  appended_.clear();
  const uint64_t read_ahead_bytes = applier_->ReadAheadBytes(groups.size());
  for (Replica* replica : groups) {
    replica->awake = false;
    if (!replica->started()) continue;
    consensus::Group& group = replica->group();
    timers_->LimitCampaign(now, replica);
    group.core().Tick(now);
    if (group.core().log_damaged()) {
      // A read error may be temporary, so it is not reported as damage, which sets the store aside.
      if (absl::Status cause = log_->read_failure(); !cause.ok()) return cause;
      return absl::DataLossError(
          absl::StrCat("the log of range ", replica->range().value(),
                       " could not be read: the store stops: it does not guess what stood there"));
    }
    replica->TendLocks(now, outbox_->answers());
    if (!replica->state().log_failure.ok()) return replica->state().log_failure;
    group.core().LimitUnapplied(read_ahead_bytes);
    if (group.Collect(&effects)) appended_.push_back(replica);
    RevokeReadPermitIfUncovered(replica);
    for (const consensus::ReadIndexResult& read : effects.reads) {
      replica->reader().OnReadIndex(read);
    }
    effects.reads.clear();
    for (const ReplicaId member : effects.snapshots_wanted) {
      outgoing_->Enqueue(replica->range(), member);
    }
    effects.snapshots_wanted.clear();
    for (const consensus::WantedEntries& wanted : effects.entries_wanted) {
      catch_up_.Enqueue(replica->range(), wanted);
    }
    effects.entries_wanted.clear();
    replica->TendProposals(now, 2 * lease_duration_, outbox_->answers());
    if (replica->applier().HasApplicable()) applier_->Enqueue(replica);
    if (replica->reader().HasReads()) reads_->Enqueue(replica);
    // The slowest member has advanced, so the entries kept for it may be truncated.
    if (!replica->dirty && group.core().held_by_all() > log_->Start(replica->range()).index) {
      truncator_->MarkDirty(replica);
    }
  }
  if (!effects.appends.empty()) {
    const Lsn lsn = log_->Append(std::move(effects.appends));
    effects.appends.clear();
    effects.appends.reserve(std::min(appended_.size(), kReservedItemsMax));
    for (Replica* replica : appended_) {
      replica->group().OnAppended(lsn);
      undurable_.emplace_back(lsn, replica);
    }
  }
  for (Replica* replica : groups) {
    if (!replica->started()) continue;
    timers_->Reschedule(replica);
    ReportLeader(replica);
  }
  catch_up_.StartJob();
  return absl::OkStatus();
}

void GroupRunner::OnLogDurable(const ClockReading& now, Lsn durable) {
  durable_ = durable;
  while (!undurable_.empty() && undurable_.front().first <= durable) {
    Replica* replica = undurable_.front().second;
    undurable_.pop_front();
    replica->group().OnDurable(now, durable, outbox_->effects());
    replicas_->Wake(replica);
  }
}

void GroupRunner::ReportLeader(Replica* replica) {
  const StoreId leader = replica->state().LeaderStore();
  if (leader == replica->reported_leader) return;
  replica->reported_leader = leader;
  observer_->OnLeader(replica->range(), leader);
}

void GroupRunner::ReportEvents() {
  reported_.swap(outbox_->effects()->events);
  for (const consensus::Event& event : reported_) {
    observer_->OnEvent(event);
    if (event.type != consensus::EventType::kBecameLeader) continue;
    const Replica* replica = replicas_->Find(event.range);
    // Applier reports the ranges of a stalled batch once it is written. Otherwise the observer
    // could learn of the left half of a split long before the right one.
    const bool unwritten = applier_->stalled() && applier_->HasUnwritten(replica);
    if (replica != nullptr && !unwritten) observer_->OnDescriptor(replica->descriptor(), true);
  }
  reported_.clear();
  if (reported_.capacity() > kReservedItemsMax) reported_ = decltype(reported_)();
}

void GroupRunner::ForgetAppends(const Replica* replica) {
  undurable_.erase(
      std::remove_if(undurable_.begin(), undurable_.end(),
                     [replica](const auto& append) { return append.second == replica; }),
      undurable_.end());
}

}  // namespace rasputin::range
