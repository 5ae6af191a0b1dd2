// Remembers the ranges that were absorbed by their left neighbours, and draws the consequences for
// messages, logs and snapshots.
//
// A store that missed a merge still has a *leftover* replica of the absorbed range. This class says
// when such a replica may go, and Removals removes it. range/README.md, "Merge", gives the reasons.
// The class is not thread-safe.

#ifndef RASPUTIN_RANGE_LIFECYCLE_ABSORBED_RANGES_H_
#define RASPUTIN_RANGE_LIFECYCLE_ABSORBED_RANGES_H_

#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "consensus/core/message.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/engine.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

// The absorbed ranges whose keys a snapshot takes over.
struct Superseded {
  std::set<RangeId> replicas;  // The snapshot replaces these leftover replicas.
  // The snapshot writes these records: one for each of `replicas`, and others that the store lacks.
  std::map<RangeId, storage::v1::AbsorbedRange> absorbed;
};

class AbsorbedRanges {
 public:
  // Arguments passed by pointer must outlive the object.
  AbsorbedRanges(const kv::Engine* engine, consensus::log::SharedLog* log,
                 const ReplicaTable* replicas, Outbox* outbox);

  // Loads the records from the engine, and removes the logs that absorbed ranges left behind.
  absl::Status Recover(consensus::log::Recovered* recovered);
  // Keeps a record that the caller has written to the engine.
  void Remember(const storage::v1::AbsorbedRange& absorbed) {
    records_[RangeId(absorbed.range_id())] = absorbed;
  }
  bool HasRecord(RangeId range) const { return records_.count(range) != 0; }
  // Returns the record of a range that was absorbed and has no replica here any more.
  std::optional<storage::v1::AbsorbedRange> Find(RangeId range) const;
  // Returns true if the message is for an absorbed range and must go no further. A sender that
  // expects an answer is told what became of the range.
  bool TellIfAbsorbed(const consensus::Message& message);

  // Marks the log of a range that was just absorbed for removal. It stays until the engine has
  // flushed the merge, because the replay after a crash would need it.
  void RetireLog(RangeId range);
  bool HasRetiredLogs() const { return !retired_.empty(); }
  // Removes the marked logs whose merge is flushed.
  absl::Status RemoveRetiredLogs();

  // Returns whether a local replica may still have to apply the merge, and so needs the leftover.
  bool IsStillNeeded(const storage::v1::AbsorbedRange& absorbed) const;
  // Keeps the record of a leftover that is still needed, so that a snapshot can supersede it.
  void NoteLeftover(RangeId range, storage::v1::AbsorbedRange absorbed) {
    leftovers_[range] = std::move(absorbed);
  }
  void ForgetLeftover(RangeId range) { leftovers_.erase(range); }

  // Lists the merges that involved keys of `range` in the header of its snapshot, newest first.
  void AddToHeader(const RangeDescriptor& range, storage::v1::SnapshotHeader* header) const;
  // Returns whether the snapshot predates a merge whose right replica is gone from this store. A
  // replica made from it could never apply that merge.
  bool IsFromBeforeAMerge(const RangeDescriptor& snapshot) const;
  // Returns what the snapshot supersedes besides its own range. Returns nullopt if it overlaps a
  // replica that is not known to be absorbed, or that is still needed.
  std::optional<Superseded> SupersededBy(const storage::v1::SnapshotHeader& header) const;

 private:
  bool IsAbsorbed(RangeId range) const;
  bool HasYetToMerge(const storage::v1::AbsorbedRange& absorbed,
                     const std::set<RangeId>& except) const;

  const kv::Engine* const engine_;
  consensus::log::SharedLog* const log_;
  const ReplicaTable* const replicas_;
  Outbox* const outbox_;

  // The records are kept for good. One takes effect only when the range has no replica here.
  std::map<RangeId, storage::v1::AbsorbedRange> records_;
  std::map<RangeId, storage::v1::AbsorbedRange> leftovers_;
  std::set<RangeId> retired_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LIFECYCLE_ABSORBED_RANGES_H_
