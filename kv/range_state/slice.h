// Divides the work of a command that grows with its range's state into slices of bounded size.
//
// A slice reads rows and yields edits, so a job can compute it on a view [H-23]. The rows after the
// last slice must not depend on where the slices ended. Errors are those of the engine or
// DATA_LOSS [H-18]. The types are thread-compatible.

#ifndef RASPUTIN_KV_RANGE_STATE_SLICE_H_
#define RASPUTIN_KV_RANGE_STATE_SLICE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"

namespace rasputin::kv {

// A turn writes such a slice in about a millisecond. The last row may exceed the bytes.
inline constexpr uint64_t kSliceRows = 1024;
inline constexpr uint64_t kSliceBytes = 512 << 10;

// Says where the next slice begins.
struct SliceCursor {
  uint64_t phase = 0;
  std::string key;       // It is empty at the beginning of a phase.
  uint64_t carried = 0;  // The phases may gather a result here.
};

class Slice;

struct SlicedWork {
  // A phase takes rows from its slice at most once, and must not need the edits of another phase.
  // It owns what it captures.
  using Phase = std::function<absl::Status(const IndexedBatch& rows, Slice* slice)>;

  std::vector<Phase> phases;
  std::vector<KeySpan> spans;  // The work is short if these hold little. Without any, it is long.
  // Beginning anew over the edits of some slices gives the same rows. Otherwise each slice must be
  // written together with its cursor.
  bool is_idempotent = true;
};

class Slice {
 public:
  using Rows = std::vector<std::pair<std::string, std::string>>;

  Slice(SliceCursor from, uint64_t rows_max) : cursor(std::move(from)), rows_left_(rows_max) {}

  // Runs phases until the slice is full or the work is done. Call it once.
  absl::Status Run(const SlicedWork& work, const IndexedBatch& rows);
  bool Completes(const SlicedWork& work) const { return cursor.phase >= work.phases.size(); }
  void WriteTo(IndexedBatch* batch) const;
  // A phase that reads rows for itself keeps to this, and sets the cursor's key unless it is done.
  uint64_t rows_left() const { return rows_left_; }

  // Returns the next rows of `span` that fit. Its last rows end the phase.
  absl::StatusOr<Rows> Take(const IndexedBatch& rows, const KeySpan& span);
  // Works like Take, but returns only the heads of the values.
  absl::StatusOr<Rows> TakeHeads(const IndexedBatch& rows, const KeySpan& span);

  SliceCursor cursor;
  EngineBatch edits;
  std::vector<KeySpan> dead_spans;  // See DeadSpanKey in kv/engine/empty_spans.h.

 private:
  std::string Resume(const KeySpan& span);
  // Returns false if the row is the first of the next slice.
  bool Add(absl::string_view key, absl::string_view value, uint64_t size, Rows* taken);

  uint64_t rows_left_;
  uint64_t bytes_ = 0;
};

// Writes all slices to one batch. Returns what the phases have carried.
absl::StatusOr<uint64_t> RunAtOnce(const SlicedWork& work, IndexedBatch* batch);

// The row of a range whose entry at `index` is partly written, and is not idempotent.
struct SliceProgress {
  uint64_t index = 0;
  SliceCursor cursor;
};
// The index is 0 if there is no such row.
absl::StatusOr<SliceProgress> ReadSliceProgress(uint64_t range_id, const Engine& engine);
void WriteSliceProgress(uint64_t range_id, const SliceProgress& progress, IndexedBatch* batch);
void DeleteSliceProgress(uint64_t range_id, IndexedBatch* batch);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_SLICE_H_
