// Carries out one committed entry on the rows and the descriptor of a replica.
//
// The result depends only on the entry and the applied state, so all members get the same. Long
// work takes several calls for the same entry [H-23]. The applier decides when an entry is tried,
// and notes that it is applied. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_ENTRY_EXECUTOR_H_
#define RASPUTIN_RANGE_REPLICA_ENTRY_EXECUTOR_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/message.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/range_state/slice.h"
#include "range/replica/apply_results.h"
#include "range/replica/apply_state.h"
#include "range/replica/proposals.h"
#include "range/replica/replica_state.h"
#include "range/replica/row_loader.h"
#include "range/replica/sliced_entry.h"

namespace rasputin::range {

class EntryExecutor {
 public:
  // An entry waits in `loading` for the job of its next slice. All arguments must outlive the
  // object.
  EntryExecutor(ReplicaState* state, const Proposals* proposals, LoadProgress* loading)
      : state_(state), context_(state->context), proposals_(proposals), loading_(loading) {}

  // Returns the right neighbour for which a merge must wait, if any.
  std::optional<AwaitedRange> Awaits(const kv::Command& command) const;
  // Executes a command of the present generation. The outcome counts only if progress() is kReady
  // afterwards. Otherwise the call must be repeated, and has changed nothing but sliced rows.
  absl::StatusOr<kv::Outcome> ApplyCommand(const kv::Command& command,
                                           const consensus::Entry& entry, kv::IndexedBatch* batch,
                                           ApplyResults* results);
  // Returns whether the new configuration is joint.
  absl::StatusOr<bool> ApplyConfiguration(const consensus::Entry& entry, kv::IndexedBatch* batch,
                                          ApplyResults* results);

  // Returns kReady, or the state in which slices of the next entry remain.
  ApplyState::Name progress() const {
    if (sliced_ == nullptr) return ApplyState::kReady;
    return sliced_outcome_ == nullptr ? ApplyState::kSlicing : ApplyState::kSlicingCommand;
  }
  bool HasUnwrittenSlice() const { return sliced_ != nullptr && sliced_->is_unwritten; }
  // Call this after the batch is written.
  void OnCommitted();
  // Call this if the entry's edits were rolled back. The next try goes on from the written slices.
  void ForgetSlices();

 private:
  absl::StatusOr<kv::Outcome> ApplySplit(const kv::Command& command, bool proposed_here,
                                         kv::IndexedBatch* batch, ApplyResults* results);
  absl::StatusOr<kv::Outcome> ApplyMergeStep(const kv::Command& command, kv::IndexedBatch* batch,
                                             ApplyResults* results);
  absl::Status Absorb(const kv::Command& command, const RangeDescriptor& after,
                      kv::IndexedBatch* batch, ApplyResults* results);
  // Takes the range back from the future [T-60].
  absl::StatusOr<kv::Outcome> ApplyRewind(const kv::Command& command, kv::IndexedBatch* batch);
  // Applies a command that its type may find too long for one batch [E-19].
  absl::StatusOr<kv::Outcome> ApplyUnlimited(const kv::Command& command, consensus::Term term,
                                             kv::IndexedBatch* batch);
  absl::Status SkipLostIds(const consensus::Entry& forced, kv::IndexedBatch* batch);
  // Goes on with the long work of the next entry, which also reads `other`. Returns what the work
  // carried, or nullopt if the entry must be tried again. Then it must have changed nothing else.
  absl::StatusOr<std::optional<uint64_t>> RunInSlices(absl::FunctionRef<kv::SlicedWork()> plan,
                                                      kv::IndexedBatch* batch,
                                                      const ReplicaState* other = nullptr);

  ReplicaState* const state_;
  ReplicaContext* const context_;
  const Proposals* const proposals_;
  LoadProgress* const loading_;

  std::unique_ptr<SlicedEntry> sliced_;
  std::shared_ptr<kv::Outcome> sliced_outcome_;  // It is set while ApplyUnlimited has slices.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_ENTRY_EXECUTOR_H_
