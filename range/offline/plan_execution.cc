// See plan_execution.h.

#include "range/offline/plan_execution.h"

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "glog/logging.h"
#include "range/offline/revived_rows.h"
#include "range/types/merge.h"

namespace rasputin::range {
namespace {

using storage::v1::ReplicaReport;

class PlanExecution {
 public:
  using Note = std::function<absl::Status(const std::string&)>;

  PlanExecution(const RecoveryPlan* plan, OfflineStore* store, Note note)
      : plan_(plan), store_(store), note_(std::move(note)) {}

  // Nothing is removed before the logs are applied, because a merge needs its right replica.
  absl::Status Run() {
    absl::Status status;
    if (!plan_->new_ranges.empty()) status = store_->RequireMarksOfLoss();
    if (status.ok()) status = ForEachReplica(&PlanExecution::PrepareCommit);
    if (status.ok() && !commits_.empty()) status = store_->Commit(commits_);
    if (status.ok()) status = ForEachReplica(&PlanExecution::CheckIsAsPlanned);
    if (status.ok()) status = ForEachReplica(&PlanExecution::ReviveOrRemove);
    for (const NewRange& made : plan_->new_ranges) {
      const RangeDescriptor& range = made.lost.range();
      if (!status.ok() || range.replicas(0).store_id() != self_.value()) continue;
      status = store_->MakeAnew(made);
      if (status.ok())
        status = note_(absl::StrCat("range ", range.range_id(),
                                    " had no replica left, and is made anew here"));
    }
    return status;
  }

 private:
  using Step = absl::Status (PlanExecution::*)(const RangeVerdict&, const ReplicaReport&);

  static bool IsRecovered(const RangeVerdict& verdict, const ReplicaReport& replica) {
    return replica.outcome().range().generation() > verdict.generation_max + kIdsSkipped / 2;
  }

  uint64_t MissedFenceOf(const RangeVerdict& verdict) const {
    const auto missed = plan_->fences.find(verdict.id());
    return missed == plan_->fences.end() ? 0 : missed->second;
  }

  bool MustConfine(const RangeVerdict& verdict) const {
    return verdict.fate == RangeVerdict::Fate::kRevived &&
           (verdict.is_cut() || IsFrozen(verdict.outcome.range()) || MissedFenceOf(verdict) != 0);
  }

  bool HasMissedRows(const RangeVerdict& verdict) const {
    return verdict.id() == kMetaRangeId && !plan_->missed.empty();
  }

  bool MustRepair(const RangeVerdict& verdict) const {
    return verdict.fate == RangeVerdict::Fate::kRevived &&
           NeedsRepair(verdict.outcome.range(), plan_->leases);
  }

  bool MustApplyLog(const RangeVerdict& verdict) const {
    return MustConfine(verdict) || HasMissedRows(verdict) || !verdict.outcome.children().empty() ||
           !verdict.outcome.merges().empty();
  }

  absl::Status ForEachReplica(Step step) {
    for (const auto& [id, verdict] : plan_->verdicts) {
      if (verdict.fate == RangeVerdict::Fate::kKeepsMajority || verdict.spared.contains(self_))
        continue;
      const auto replica = store_->Find(RangeId(id));
      if (!replica.ok()) return replica.status();
      if (!replica->has_value() || IsRecovered(verdict, **replica)) continue;
      if (absl::Status status = (this->*step)(verdict, **replica); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

  absl::Status PrepareCommit(const RangeVerdict& verdict, const ReplicaReport& replica) {
    if (verdict.survivor != self_) return absl::OkStatus();
    if (MustApplyLog(verdict) || MustRepair(verdict)) {
      commits_[RangeId(verdict.id())] = {consensus::Term(replica.last_term()),
                                         consensus::Index(replica.last_index())};
    }
    return store_->KeepMember(replica);
  }

  absl::Status CheckIsAsPlanned(const RangeVerdict& verdict, const ReplicaReport& replica) {
    if (verdict.survivor != self_) return absl::OkStatus();
    if (MustApplyLog(verdict) && replica.applied_index() < replica.last_index()) {
      return absl::FailedPreconditionError(absl::StrCat(
          "range ", verdict.id(), " cannot apply entry ", replica.applied_index() + 1,
          ": run `rasputind verify`, and call this store lost too if it cannot be mended"));
    }
    if (MustRepair(verdict) && replica.applied_index() < replica.last_index() &&
        !plan_->may_omit_repairs) {
      return absl::FailedPreconditionError(absl::StrCat(
          "range ", verdict.id(), " cannot apply entry ", replica.applied_index() + 1,
          ", so its rows cannot be repaired: repeat this with --repair-by-hand, and do what it "
          "prints before any client resumes"));
    }
    const std::string& end = replica.outcome().range().end_key();
    if (end == verdict.end_key || end == verdict.outcome.range().end_key()) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat("range ", verdict.id(),
                     " has other bounds than its report says: inspect all survivors again"));
  }

  absl::Status ReviveOrRemove(const RangeVerdict& verdict, const ReplicaReport& replica) {
    const bool is_revived = verdict.fate == RangeVerdict::Fate::kRevived;
    if (!is_revived || verdict.survivor != self_) {
      if (absl::Status status = store_->Remove(replica); !status.ok()) return status;
      return note_(
          absl::StrCat("range ", verdict.id(), ": the replica here is removed, ",
                       is_revived ? absl::StrCat("store ", verdict.survivor.value(), " holds more")
                                  : "newer ranges have its keys"));
    }
    absl::Status status;
    if (MustConfine(verdict))
      status = store_->Confine(replica, verdict.end_key, MissedFenceOf(verdict));
    if (status.ok() && HasMissedRows(verdict)) status = store_->Enter(replica, plan_->missed);
    if (status.ok() && MustRepair(verdict)) status = Repair(verdict, replica);
    if (status.ok()) status = store_->MakeLone(replica);
    if (!status.ok()) return status;
    return note_(absl::StrCat("range ", verdict.id(),
                              " goes on from this replica alone, from term ", replica.last_term(),
                              " index ", replica.last_index()));
  }

  absl::Status Repair(const RangeVerdict& verdict, const ReplicaReport& replica) {
    if (replica.applied_index() < replica.last_index()) {
      return note_(
          absl::StrCat("range ", verdict.id(),
                       " cannot apply its log yet, so after the start, delete keys that "
                       "outlast their client lease, restart a keyspace's watchers, and "
                       "run `rasputin snapshot` on time series before their senders resume"));
    }
    const absl::Status status = store_->Repair(replica, plan_->leases);
    const auto ended = plan_->leases.ended_keys.find(verdict.id());
    if (!status.ok() || ended == plan_->leases.ended_keys.end()) return status;
    return note_(absl::StrCat("range ", verdict.id(), " gives up ", ended->second.size(),
                              " keys that had left their client lease"));
  }

  const RecoveryPlan* const plan_;
  OfflineStore* const store_;
  const Note note_;
  const StoreId self_{store_->manifest().store_id()};
  std::map<RangeId, consensus::LogPosition> commits_;
};

}  // namespace

absl::Status ExecutePlan(const RecoveryPlan& plan, OfflineStore* store,
                         const std::function<absl::Status(const std::string&)>& note) {
  CHECK(plan.obstacle.empty()) << plan.obstacle;
  return PlanExecution(&plan, store, note).Run();
}

}  // namespace rasputin::range
