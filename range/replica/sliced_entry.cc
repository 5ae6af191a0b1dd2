// See sliced_entry.h.

#include "range/replica/sliced_entry.h"

#include <glog/logging.h>

#include <algorithm>

#include "kv/engine/no_wait.h"
#include "kv/engine/value_watch.h"

namespace rasputin::range {

bool SlicedEntry::IsShort(const kv::SlicedWork& work, const kv::Engine& engine,
                          uint64_t slice_rows) {
  constexpr uint64_t kShortSlices = 4;
  constexpr uint64_t kBytesPerStep = kv::kSliceBytes / kv::kSliceRows;
  const uint64_t steps_max = kShortSlices * slice_rows;
  const kv::NoWait no_wait;
  uint64_t steps = 0;
  for (const kv::KeySpan& span : work.spans) {
    const auto rows =
        engine.NewPausingIterator(span.begin, span.end, std::max<uint64_t>(steps_max, 64));
    // Under load, every table of level 0 has a version of each session row.
    for (rows->Seek(span.begin); rows->Valid(); rows->Next()) {
      steps += 1 + (rows->key().size() + rows->value_size()) / kBytesPerStep;
      if (steps + rows->passed() > steps_max) return false;
    }
    if (!rows->status().ok()) return false;
  }
  return !work.spans.empty() && !no_wait.refused();
}

std::function<void()> SlicedEntry::NewJob(std::shared_ptr<const kv::Engine> view) {
  CHECK(!has_job() && !is_unwritten) << "[H-23] a slice sees all slices before it";
  computed_ =
      std::make_shared<std::optional<kv::Slice>>(std::in_place, progress_.cursor, slice_rows_);
  return [view = std::move(view), work = work_, slice = computed_] {
    const kv::ValueWatch watch;
    const kv::IndexedBatch rows(const_cast<kv::Engine*>(view.get()));
    if (!(*slice)->Run(*work, rows).ok() || !watch.failure().ok()) slice->reset();
  };
}

absl::StatusOr<std::optional<uint64_t>> SlicedEntry::Write(kv::IndexedBatch* batch) {
  std::optional<kv::Slice> slice = std::move(*std::exchange(computed_, nullptr));
  if (!slice.has_value()) {
    // The turn meets the job's failure again, and can act on it.
    const absl::Status status = slice.emplace(progress_.cursor, slice_rows_).Run(*work_, *batch);
    if (!status.ok()) return status;
  }
  slice->WriteTo(batch);
  if (slice->Completes(*work_)) {
    if (!work_->is_idempotent) kv::DeleteSliceProgress(range_id_, batch);
    return std::optional(slice->cursor.carried);
  }
  progress_.cursor = std::move(slice->cursor);
  if (!work_->is_idempotent) kv::WriteSliceProgress(range_id_, progress_, batch);
  is_unwritten = true;
  return std::optional<uint64_t>();
}

}  // namespace rasputin::range
