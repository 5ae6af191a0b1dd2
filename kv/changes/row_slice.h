// Walks a span of the engine for a limited number of steps, so that a search can pause.
//
// Deleted entries and large values count as steps too. No iterator lives from one slice to the
// next, so each slice sees the newest rows. The class is not thread-safe.

#ifndef RASPUTIN_KV_CHANGES_ROW_SLICE_H_
#define RASPUTIN_KV_CHANGES_ROW_SLICE_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/format/key.h"

namespace rasputin::kv {

// A step is the move to the next small row. A seek or a get costs this many.
inline constexpr int64_t kSeekSteps = 8;
inline int64_t StepsOfBytes(uint64_t bytes) { return 1 + static_cast<int64_t>(bytes >> 10); }

// Returns the data rows of the user keys [start, end). An empty `end` is that of the collection.
inline KeySpan DataSpan(uint64_t collection, absl::string_view start, absl::string_view end) {
  return {DataKey(collection, start), end.empty() ? DataEnd(collection) : DataKey(collection, end)};
}

class RowSlice {
 public:
  // The slice takes its steps from `*steps`, but always gets on.
  RowSlice(const Engine& engine, KeySpan* span, int64_t* steps)
      : rows_(engine.NewPausingIterator(span->begin, span->end, kPassesMax)),
        span_(span),
        steps_(steps) {
    rows_->Seek(span->begin);
  }

  bool Valid() const { return rows_->Valid() && (*steps_ > 0 || !moved_); }
  bool AtEnd() const { return !rows_->Valid() && rows_->status().ok(); }
  absl::string_view key() const { return rows_->key(); }
  absl::string_view value() const { return rows_->value(); }
  absl::string_view value_head() const { return rows_->value_head(); }
  uint64_t value_size() const { return rows_->value_size(); }
  absl::Status status() const { return rows_->status(); }
  void Next() {
    const bool separated = rows_->value_checksum().has_value();
    *steps_ -= StepsOfBytes(separated ? 0 : value_size()) +
               static_cast<int64_t>(rows_->passed() - passed_);
    passed_ = rows_->passed();
    moved_ = true;
    rows_->Next();
  }
  // Moves forward to the first row at or after `target`.
  void SkipTo(absl::string_view target) {
    for (int i = 0; i < 2 && rows_->Valid() && key() < target; ++i) Next();
    if (!rows_->Valid() || key() >= target) return;
    *steps_ -= kSeekSteps;
    rows_->Seek(target);
  }
  // Returns true at the end of the span. Otherwise it cuts what was walked off the span.
  absl::StatusOr<bool> Finish() {
    *steps_ -= kSeekSteps + static_cast<int64_t>(rows_->passed() - passed_);
    span_->begin = rows_->Valid() ? std::string(key()) : rows_->paused_at();
    if (!span_->begin.empty()) return false;
    if (!rows_->status().ok()) return rows_->status();
    return true;
  }

 private:
  static constexpr uint64_t kPassesMax = 1000;

  const std::unique_ptr<EngineIterator> rows_;
  KeySpan* const span_;
  int64_t* const steps_;
  uint64_t passed_ = 0;
  bool moved_ = false;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_CHANGES_ROW_SLICE_H_
