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

// The term of the snapshot's position is not enough [H-19]. Counter-example: that entry is of term
// 1 and was committed in term 3. A receiver in term 2 would still obey the leader of term 2.
HardState AdoptSendersTerm(const ClockReading& now, const StagedSnapshot& staged,
                           ReplicaTable* replicas, ReplicaStarter* starter) {
  Replica* replica = replicas->Find(staged.envelope.range);
  const Term term = std::max(staged.envelope.term, staged.receiver->position().term);
  if (replica == nullptr || !replica->started()) {
    HardState& hard_state = starter->OrphanState(staged.envelope.range);
    if (hard_state.term < term) {
      hard_state.term = term;
      hard_state.vote = ReplicaId();
    }
    return hard_state;
  }
  // The core runs on until the rows are in, and must not write its lower term again.
  consensus::Core& core = replica->group().core();
  if (core.term() < term) {
    consensus::Message complete = staged.envelope;
    complete.term = term;
    complete.body = consensus::SnapshotChunk();
    core.Step(now, complete);
    replicas->Wake(replica);
  }
  return core.hard_state();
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
  const HardState hard_state = AdoptSendersTerm(now, *staged, replicas_, starter_);
  if (!staged->hard_state_lsn.IsSet()) {
    RangeAppend append;
    append.range = range;
    append.hard_state = hard_state;
    staged->hard_state_lsn = log_->Append({std::move(append)});
  }
  if (staged->hard_state_lsn > durable) return false;
  absl::Status ingested = staged->writer->Ingest();
  if (absl::IsResourceExhausted(ingested)) {
    retry_at_ = now.boot + kFullDiskRetry;
    return false;
  }
  if (!ingested.ok()) return ingested;
  batch_->ForgetRows();
  DropSuperseded(*staged);
  if (replica != nullptr) replicas_->Drop(range, outbox_->answers());
  replica =
      starter_->CreateFromSnapshot(staged->header.range(), staged->applied, hard_state,
                                   outbox_->MakeReply(staged->envelope, staged->envelope.body));
  replica->installed_snapshot = staged->receiver->snapshot_id();
  replica->made_at = position.index;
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
