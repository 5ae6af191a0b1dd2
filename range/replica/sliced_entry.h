// Writes the long work of a replica's next entry over many turns [H-23].
//
// A job computes each slice on a view, and the turn only adds its edits to the batch. The next job
// begins once that batch is written. The replica applies nothing else meanwhile, so one slice is in
// memory at a time. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_SLICED_ENTRY_H_
#define RASPUTIN_RANGE_REPLICA_SLICED_ENTRY_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/range_state/slice.h"

namespace rasputin::range {

class SlicedEntry {
 public:
  // Returns whether the work is that of a few slices and needs no disk, so that a turn may do it.
  static bool IsShort(const kv::SlicedWork& work, const kv::Engine& engine, uint64_t slice_rows);

  SlicedEntry(uint64_t range_id, kv::SlicedWork work, kv::SliceProgress from, uint64_t slice_rows)
      : range_id_(range_id),
        slice_rows_(slice_rows),
        work_(std::make_shared<const kv::SlicedWork>(std::move(work))),
        progress_(std::move(from)) {}

  // Returns the job for the next slice, which may outlive the object.
  std::function<void()> NewJob(std::shared_ptr<const kv::Engine> view);
  bool has_job() const { return computed_ != nullptr; }
  // Writes the slice of the job, which must have run. After the last one, it returns what the work
  // has carried, and the entry must be applied in the same batch.
  absl::StatusOr<std::optional<uint64_t>> Write(kv::IndexedBatch* batch);

  bool is_unwritten = false;  // The batch holds a slice. Whoever commits it clears this.

 private:
  const uint64_t range_id_;
  const uint64_t slice_rows_;
  const std::shared_ptr<const kv::SlicedWork> work_;
  kv::SliceProgress progress_;
  std::shared_ptr<std::optional<kv::Slice>> computed_;  // A job that fails leaves it empty.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_SLICED_ENTRY_H_
