// An iterator that lays the edits of a memtable over an iterator of older rows.
//
// It fails when the older iterator fails. It pauses where that one pauses, and after too many
// deletions of its own. Only one thread at a time may use it.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_OVERLAY_H_
#define RASPUTIN_KV_ENGINE_ROCKS_OVERLAY_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "kv/engine/engine.h"
#include "kv/engine/rocks_memtable.h"
#include "kv/engine/row_index.h"

namespace rasputin::kv {

class OverlayIterator : public EngineIterator {
 public:
  // `older` has the same bounds. See Engine::NewPausingIterator; if `passes_max` is 0, the iterator
  // does not pause by itself.
  OverlayIterator(std::shared_ptr<const Memtable::View> view, std::unique_ptr<EngineIterator> older,
                  absl::string_view begin, absl::string_view end, uint64_t passes_max);

  void Seek(absl::string_view key) override;
  bool Valid() const override { return state_ == State::kOnRow; }
  void Next() override;
  absl::string_view key() const override { return key_; }
  absl::string_view value() const override { return value_; }
  absl::Status status() const override;
  uint64_t passed() const override { return passed_ + older_->passed(); }
  std::string paused_at() const override {
    return state_ == State::kPaused ? std::string(key_) : "";
  }

 private:
  enum class State : uint8_t { kOnRow, kPaused, kEnded, kFailed };

  void SetRow(const RowIndex::Row* row);
  void OnOlderMoved();
  // Moves each source that stands at `key_` to its next key.
  void LeaveKey();
  // Finds the first live row from where the sources stand. The move began at `passed_before`.
  State Settle(uint64_t passed_before);

  const std::shared_ptr<const Memtable::View> view_;
  const std::unique_ptr<EngineIterator> older_;
  const std::string begin_;
  const std::string end_;
  const uint64_t passes_max_;

  const RowIndex::Row* row_ = nullptr;  // The position in the memtable, or null at its end.
  State older_state_ = State::kEnded;
  absl::string_view older_key_;  // The key of the older row, or `older_paused_at_`.
  std::string older_paused_at_;

  State state_ = State::kEnded;
  absl::string_view key_;  // The lower key of the two sources.
  absl::string_view value_;
  int order_ = 0;  // Negative if only `row_` is at `key_`, positive if only `older_` is, else 0.
  uint64_t passed_ = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_OVERLAY_H_
