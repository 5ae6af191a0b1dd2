// Applies the committed entries of one replica to the store's batch, in the order of the log.
//
// It decides when the next entry is tried, and names the cause of each pause in the replica's
// ApplyState. It blocks the replica at a damaged value [C-6], and halts it at an entry that it must
// not pass, [R-12]. The store writes the batch. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_REPLICA_APPLIER_H_
#define RASPUTIN_RANGE_REPLICA_REPLICA_APPLIER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/message.h"
#include "kv/engine/indexed_batch.h"
#include "kv/engine/value_watch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "range/replica/apply_results.h"
#include "range/replica/apply_state.h"
#include "range/replica/entry_executor.h"
#include "range/replica/lock_waits.h"
#include "range/replica/proposals.h"
#include "range/replica/replica_state.h"
#include "range/replica/row_loader.h"
#include "range/types/halt.h"

namespace rasputin::range {

class ReplicaApplier {
 public:
  // The arguments must outlive the object.
  ReplicaApplier(ReplicaState* state, Proposals* proposals, LockWaits* locks);

  // Call this when the replica starts, once `logged_at_start` is known.
  void OnStart();
  // Returns the index of the last unapplied split whose child `is_wanted` accepts, or 0.
  absl::StatusOr<consensus::Index> LastSplitInto(
      const std::function<bool(RangeId)>& is_wanted) const;

  bool HasApplicable() const {
    return state_->apply_state.MayTry() && (!deferred_.empty() || state_->group->HasApplicable());
  }
  // Starts to load the rows of applicable entries. Returns false if the next one waits for that,
  // and the replica is then woken later.
  bool LoadAhead();
  // Applies committed entries to `batch`, and returns whether it added anything. `results` must be
  // kept back until the batch is written. Once the batch has `bytes_max`, further entries wait.
  absl::StatusOr<bool> ApplyCommitted(kv::IndexedBatch* batch, ApplyResults* results,
                                      uint64_t bytes_max);
  // Call this after the batch is written.
  void OnCommitted();

  bool Is(ApplyState::Name name) const { return state_->apply_state.Is(name); }
  // Returns null unless the state is kAwaitsNeighbour.
  const AwaitedRange* awaited() const {
    return Is(ApplyState::kAwaitsNeighbour) ? &awaited_ : nullptr;
  }
  // Ends the state kBlocked. The engine must have all that was applied.
  void Unblock();

 private:
  // Leaves the state kReady or kAwaitsView if the entry is applied, and otherwise the cause.
  absl::Status ApplyEntry(const consensus::Entry& entry, kv::IndexedBatch* batch,
                          ApplyResults* results);
  // Executes a command of the present generation, or takes it back. It sets the state likewise.
  absl::Status TryApply(const kv::Command& command, const consensus::Entry& entry,
                        kv::IndexedBatch* batch, ApplyResults* results, kv::Outcome* outcome);
  // Applies a command that compares replicas. It sets the state likewise.
  void ApplyComparison(const kv::Command& command, kv::IndexedBatch* batch);
  void MarkApplied(const consensus::Entry& entry);
  void ReportApplied(const consensus::Entry& entry, kv::Operation operation);
  void TellChangeServer();

  // Takes back a command that could not read a value, and that began when the batch had `edits`.
  void Block(const kv::ValueWatch& watch, size_t edits, kv::IndexedBatch* batch);
  // Undoes what that command did to locks and window. The engine must have all earlier commands.
  void ReloadData();
  void HaltBeforeNext(std::string reason, std::vector<StoreId> sound_stores);
  void FailEntry(const absl::Status& failure);
  CrashJournal* JournalOfNext() const;
  CrashJournal::Advice EnterNext();

  ReplicaState* const state_;
  ReplicaContext* const context_;
  Proposals* const proposals_;
  LockWaits* const locks_;

  std::vector<consensus::Entry> deferred_;  // These committed entries are the next to be applied.
  LoadProgress loading_;
  EntryExecutor executor_;
  AwaitedRange awaited_;    // It is valid in the state kAwaitsNeighbour.
  bool suspected_ = false;  // An earlier process has ended in the entries that it replays.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_REPLICA_APPLIER_H_
