// See snapshot_installer.h.

#include "range/snapshot/snapshot_installer.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/status/status.h"
#include "range/lifecycle/tombstones.h"
#include "range/replica/replica.h"
#include "range/types/request.h"

namespace rasputin::range {
namespace {

using consensus::HardState;
using consensus::LogPosition;
using consensus::Term;
using consensus::log::Lsn;
using consensus::log::RangeAppend;

constexpr consensus::Duration kFullDiskRetry = std::chrono::seconds(1);

void RaiseTerm(Term term, HardState* hard_state) {
  if (hard_state->term >= term) return;
  hard_state->term = term;
  hard_state->vote = ReplicaId();
}

}  // namespace

SnapshotInstaller::SnapshotInstaller(kv::IndexedBatch* batch, consensus::log::SharedLog* log,
                                     Observer* observer, ReplicaTable* replicas, Outbox* outbox,
                                     LeasePeers* peers, ReplicaStarter* starter, Removals* removals)
    : batch_(batch),
      log_(log),
      observer_(observer),
      replicas_(replicas),
      outbox_(outbox),
      peers_(peers),
      starter_(starter),
      removals_(removals) {}

absl::StatusOr<bool> SnapshotInstaller::Install(const ClockReading& now, Lsn durable,
                                                StagedSnapshot* staged) {
  const RangeId range = staged->envelope.range;
  const LogPosition position = staged->receiver->position();
  Replica* replica = replicas_->Find(range);
  if (replica == nullptr && !staged->hard_state_lsn.IsSet()) {
    HardState& hard_state = starter_->OrphanState(range);
    RaiseTerm(std::max(staged->envelope.term, position.term), &hard_state);
    RangeAppend append;
    append.range = range;
    append.hard_state = hard_state;
    staged->hard_state_lsn = log_->Append({std::move(append)});
  }
  if (replica == nullptr && staged->hard_state_lsn > durable) return false;
  absl::Status ingested = staged->writer->Ingest();
  if (absl::IsResourceExhausted(ingested)) {
    retry_at_ = now.boot + kFullDiskRetry;
    return false;
  }
  if (!ingested.ok()) return ingested;
  batch_->ForgetRows();
  HardState hard_state = replica != nullptr && replica->started()
                             ? replica->group().core().hard_state()
                             : starter_->OrphanState(range);
  RaiseTerm(position.term, &hard_state);
  DropSuperseded(*staged);
  if (replica != nullptr) replicas_->Drop(range, outbox_->answers());
  replica =
      starter_->CreateFromSnapshot(staged->header.range(), staged->applied, hard_state,
                                   outbox_->MakeReply(staged->envelope, staged->envelope.body));
  replica->installed_snapshot = staged->receiver->snapshot_id();
  ++installed_count_;
  observer_->OnInstalled(range, position);
  observer_->OnDescriptor(staged->header.range(), false);
  peers_->Update();
  return true;
}

// The rows of the superseded ranges are durably gone, so their logs can go at once.
void SnapshotInstaller::DropSuperseded(const StagedSnapshot& staged) {
  for (const auto& [range, absorbed] : staged.superseded.absorbed) {
    const bool here = replicas_->Find(range) != nullptr;
    removals_->DropAbsorbed(absorbed, staged.header.range());
    if (!here && !starter_->ForgetOrphan(range)) continue;
    log_->Append({LogRemovalOf(range)});
  }
}

}  // namespace rasputin::range
