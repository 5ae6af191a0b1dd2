// Keeps what a replica knows of its rows in memory: bounds, floor, window, locks and client leases.
//
// It passes commands and reads on to kv, and carries this state through splits, merges and drops.
// It never waits. The state is ahead of the engine until the batch is written. An error status must
// stop the store [H-18]. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_RANGE_DATA_H_
#define RASPUTIN_RANGE_REPLICA_RANGE_DATA_H_

#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "kv/history/history_start.h"
#include "kv/history/window.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/read_sets.h"
#include "kv/range_state/session_cache.h"
#include "kv/range_state/slice.h"
#include "range/client_leases/client_lease_keeper.h"
#include "range/types/request.h"
#include "range/types/store_summary.h"

namespace rasputin::range {

class RangeData {
 public:
  // `descriptor` must outlive the object. OnDescriptor must follow each assignment to it.
  RangeData(const RangeDescriptor* descriptor, uint64_t floor);
  ~RangeData();
  RangeData(const RangeData&) = delete;
  RangeData& operator=(const RangeData&) = delete;

  // Reads the window and the locks.
  absl::Status Load(kv::Engine* engine);

  // These fill a new object for a RangeCopy. The first takes window, removal version and term.
  void CopyVersions(const RangeData& original);
  void CopyLocks(const RangeData& original);

  const RangeDescriptor& descriptor() const { return *descriptor_; }
  // Its `locks` are null unless the range has locks or outcome rows.
  const kv::RangeScope& scope() const { return scope_; }
  const kv::Window& window() const { return window_; }
  ClientLeaseKeeper& client_leases() { return client_leases_; }
  // Whoever rolls back the edits of a command must clear this.
  kv::SessionCache& sessions() { return sessions_; }
  kv::ReadSets& read_sets() { return read_sets_; }
  VersionSummary Summarize() const;

  void SetFloor(uint64_t floor) { scope_.floor = floor; }
  void SetTerm(uint64_t term) { scope_.term = term; }  // That of the last applied entry.
  void SetChangeSink(kv::ChangeSink* sink) { scope_.changes = sink; }
  void SetUnslicedKeysMax(uint64_t keys) { scope_.unsliced_keys_max = keys; }
  void OnDescriptor();
  // [T-40] Disowns all positions that were given so far, here or by lost members.
  void BeginHistory(kv::HistoryStart::Cause cause, kv::IndexedBatch* batch) {
    window_.SetStart(scope_.range_id, kv::HistoryStart::Pending(cause), batch);
  }
  // Must precede each command, executed or not.
  void BeforeCommand(uint64_t version, kv::IndexedBatch* batch) {
    if (!window_.start().pending()) return;
    window_.SetStart(scope_.range_id, {window_.start().cause, version}, batch);
  }

  // Applies a command on rows, locks or the window, from a log entry of `term`.
  absl::StatusOr<kv::Outcome> Apply(consensus::Instant now, consensus::Term term,
                                    const kv::Command& command, kv::IndexedBatch* batch);
  // [E-16] Takes the collection past the revisions that lost members may have made.
  // `term` and `unix_ms` are those of the forced configuration.
  absl::Status SkipLostRevisions(consensus::Term term, uint64_t unix_ms, kv::IndexedBatch* batch);
  // These prepare rows, sessions and window for a floor that falls to `version` [T-60]. The second
  // takes what the work of the first has carried.
  kv::SlicedWork PlanRewind(uint64_t version) const;
  void EndRewind(uint64_t version, uint64_t carried, kv::IndexedBatch* batch);
  // These three come before the descriptor changes. The child of a split loads its own state.
  absl::Status Split(const RangeDescriptor& child, kv::IndexedBatch* batch);
  void Absorb(RangeData* right, uint64_t right_floor, kv::IndexedBatch* batch);
  void Drop(kv::IndexedBatch* batch);

 private:
  void SetLocks(std::unique_ptr<kv::LockTable> locks);
  void FreeLocksIfEmpty();
  bool HasVersionedRows() const;

  const RangeDescriptor* const descriptor_;
  kv::RangeScope scope_;
  kv::Window window_;
  std::unique_ptr<kv::LockTable> locks_;
  uint64_t removal_version_;  // No row was removed above this version [T-16].
  ClientLeaseKeeper client_leases_;
  kv::SessionCache sessions_;
  kv::ReadSets read_sets_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_RANGE_DATA_H_
