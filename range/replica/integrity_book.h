// What the replicas of a store know about their comparisons and halts.
//
// Replicas write here when they apply entries, and range/integrity acts on it. The last verdict of
// a range is also one of its rows. Nothing here is thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_INTEGRITY_BOOK_H_
#define RASPUTIN_RANGE_REPLICA_INTEGRITY_BOOK_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "range/types/halt.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/repair.pb.h"
#include "rasputin/type/v1/comparison.pb.h"

namespace rasputin::range {

class IntegrityBook {
 public:
  // A replica has applied a kHash, and owes the answer to `asker`.
  struct DueSlice {
    StoreId asker;
    storage::v1::HashCommand command;
    RangeDescriptor descriptor;
    std::shared_ptr<const kv::Engine> view;  // It is null until the entry is in the engine.
  };
  struct HaltedReplica {
    Halt halt;
    std::vector<StoreId> sound_stores;  // They were on the winning side of the verdict.
    bool reported = false;
    uint64_t asks = 0;  // Counts the requests for a snapshot.
  };

  // Returns the last verdict on a range, which is empty if there was none.
  const type::v1::RangeComparison& VerdictOn(RangeId range) const;
  absl::Status Load(RangeId range, const kv::Engine& engine);
  void Record(RangeId range, const std::string& verdict, kv::IndexedBatch* batch);
  // The child of a split inherits the verdict. A merged range keeps the worse or older one.
  absl::Status Split(RangeId parent, RangeId child, kv::IndexedBatch* batch) const;
  absl::Status Merge(RangeId left, RangeId right, kv::IndexedBatch* batch);
  void Forget(RangeId range);

  // Notes a slice that was logged under the range's present generation. A verdict, a merge and a
  // snapshot each drop the note.
  void NoteSlice(RangeId range, const storage::v1::HashCommand& command);
  // Returns the slice at which that comparison can resume. It is empty if there is none.
  const storage::v1::HashCommand& SliceToResume(RangeId range, uint64_t run_id) const;

  std::map<RangeId, DueSlice> due_slices;
  std::map<RangeId, HaltedReplica> halted;
  bool has_new_halts = false;

 private:
  std::map<RangeId, type::v1::RangeComparison> verdicts_;
  std::map<RangeId, storage::v1::HashCommand> resumable_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_INTEGRITY_BOOK_H_
