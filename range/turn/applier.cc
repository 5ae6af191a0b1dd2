// See applier.h.

#include "range/turn/applier.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "absl/status/statusor.h"
#include "range/replica/batch_weight.h"
#include "range/turn/read_permits.h"
#include "range/types/request.h"

namespace rasputin::range {
namespace {

constexpr consensus::Duration kSyncPollInterval = std::chrono::milliseconds(5);
// All replicas with a backlog share this much memory, and the rest stays in the log.
constexpr uint64_t kReadAheadBytes = 16 << 20;
constexpr uint64_t kReadAheadBytesMin = 16 << 10;

}  // namespace

Applier::Applier(const kv::Engine* engine, kv::IndexedBatch* batch, Observer* observer,
                 ReplicaTable* replicas, Outbox* outbox, MergeWaits* merge_waits,
                 LogTruncator* truncator, EffectHandler* effects)
    : engine_(engine),
      batch_(batch),
      observer_(observer),
      replicas_(replicas),
      outbox_(outbox),
      merge_waits_(merge_waits),
      truncator_(truncator),
      effects_(effects) {
  replicas_->OnDrop([this](Replica* replica) {
    CHECK(!HasUnwritten(replica)) << "what range " << replica->range() << " applied is not written";
    EraseReplica(replica, &applying_);
  });
}

void Applier::Enqueue(Replica* replica) {
  if (stalled()) {
    awaiting_engine_.insert(replica->range());
  } else if (replica->applier().LoadAhead()) {
    applying_.push_back(replica);
  }
}

uint64_t Applier::ReadAheadBytes(size_t replicas) const {
  if (stalled()) return kReadAheadBytesMin;
  return std::max(kReadAheadBytes / std::max<size_t>(replicas + applying_.size(), 1),
                  kReadAheadBytesMin);
}

absl::Status Applier::ApplyAll(const ClockReading& now) {
  if (pacer_.stalled() && now.boot < pacer_.retry_at()) return absl::OkStatus();
  if (now.boot >= wake_at_) {
    wake_at_ = consensus::Instant::max();
    for (const RangeId range : std::exchange(awaiting_sync_, {})) {
      if (Replica* replica = replicas_->Find(range)) replicas_->Wake(replica);
    }
  }
  std::vector<Replica*> applying;
  if (!pacer_.stalled()) applying.swap(applying_);
  if (absl::Status status = FillBatch(now, applying); !status.ok()) return status;
  if (in_batch_.empty()) return absl::OkStatus();
  const uint64_t bytes = WeighedBytesOf(*batch_);
  absl::Status committed = batch_->Commit();
  if (committed.ok()) written_bytes_ += bytes;
  if (absl::IsResourceExhausted(committed)) {
    pacer_.OnRefused(now.boot);
    return absl::OkStatus();
  }
  const bool had_stalled = pacer_.stalled();
  pacer_.OnWritten();
  if (!committed.ok()) return committed;
  return OnBatchWritten(now, had_stalled);
}

absl::Status Applier::FillBatch(const ClockReading& now, const std::vector<Replica*>& applying) {
  const uint64_t bytes_max = pacer_.bytes_max();
  for (Replica* replica : applying) {
    // Once the batch is written, the next one follows at once.
    if (WeighedBytesOf(*batch_) + results_.outcome_bytes >= bytes_max) {
      applying_.push_back(replica);
      continue;
    }
    const absl::StatusOr<bool> applied =
        replica->applier().ApplyCommitted(batch_, &results_, bytes_max);
    if (!applied.ok()) return applied.status();
    OnApplied(now, replica, *applied);
  }
  return absl::OkStatus();
}

void Applier::OnApplied(const ClockReading& now, Replica* replica, bool applied_any) {
  RevokeReadPermitIfChanged(replica);
  UpdateReadPermit(*replica);
  if (applied_any) in_batch_.push_back(replica);
  if (replica->applier().awaited() != nullptr) {
    merge_waits_->Await(now, *replica);
  } else if (!applied_any && engine_->blob() != nullptr && replica->applier().HasApplicable()) {
    awaiting_sync_.insert(replica->range());
    wake_at_ = std::min(wake_at_, now.boot + kSyncPollInterval);
  }
}

absl::Status Applier::OnBatchWritten(const ClockReading& now, bool had_stalled) {
  // During a stall, GroupRunner::ReportEvents does not report these ranges as led.
  std::vector<RangeId> unreported;
  for (Replica* replica : in_batch_) {
    if (had_stalled) unreported.push_back(replica->range());
    replica->OnCommitted();
    UpdateReadPermit(*replica);
    replicas_->Wake(replica);
    truncator_->MarkDirty(replica);
    merge_waits_->OnProgress(replica->range());
  }
  in_batch_.clear();
  for (const RangeId range : std::exchange(awaiting_engine_, {})) {
    if (Replica* replica = replicas_->Find(range)) replicas_->Wake(replica);
  }
  ApplyResults results;
  std::swap(results, results_);
  std::move(results.answers.begin(), results.answers.end(),
            std::back_inserter(*outbox_->answers()));
  for (auto& effect : results.effects) {
    if (absl::Status status = effects_->Handle(now, std::move(effect)); !status.ok()) return status;
  }
  for (const RangeId range : unreported) {
    if (replicas_->Leads(range)) {
      observer_->OnDescriptor(replicas_->Find(range)->descriptor(), true);
    }
  }
  return absl::OkStatus();
}

}  // namespace rasputin::range
