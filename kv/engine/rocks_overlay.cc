// See rocks_overlay.h.

#include "kv/engine/rocks_overlay.h"

#include <algorithm>
#include <utility>

#include "kv/engine/deleted_spans.h"

namespace rasputin::kv {

OverlayIterator::OverlayIterator(std::shared_ptr<const Memtable::View> view,
                                 std::unique_ptr<EngineIterator> older, absl::string_view begin,
                                 absl::string_view end, uint64_t passes_max)
    : view_(std::move(view)),
      older_(std::move(older)),
      begin_(begin),
      end_(end),
      passes_max_(passes_max) {}

void OverlayIterator::Seek(absl::string_view key) {
  const uint64_t before = passed();
  SetRow(view_->index().Seek(std::max(key, absl::string_view(begin_))));
  older_->Seek(key);
  OnOlderMoved();
  state_ = Settle(before);
}

void OverlayIterator::Next() {
  const uint64_t before = passed();
  LeaveKey();
  state_ = Settle(before);
}

absl::Status OverlayIterator::status() const {
  if (state_ == State::kPaused) return absl::AbortedError("the iterator paused: see paused_at()");
  return state_ == State::kOnRow ? absl::OkStatus() : older_->status();
}

void OverlayIterator::SetRow(const RowIndex::Row* row) {
  row_ = row != nullptr && (end_.empty() || row->key() < end_) ? row : nullptr;
}

void OverlayIterator::OnOlderMoved() {
  if (older_->Valid()) {
    older_state_ = State::kOnRow;
    older_key_ = older_->key();
  } else if (older_->status().ok()) {
    older_state_ = State::kEnded;
  } else {
    older_paused_at_ = older_->paused_at();
    older_state_ = older_paused_at_.empty() ? State::kFailed : State::kPaused;
    older_key_ = older_paused_at_;
  }
}

void OverlayIterator::LeaveKey() {
  if (order_ <= 0) SetRow(row_->next());
  if (order_ < 0) return;
  older_->Next();
  OnOlderMoved();
}

OverlayIterator::State OverlayIterator::Settle(uint64_t passed_before) {
  for (uint64_t steps = 0;; ++steps, ++passed_) {
    if (older_state_ == State::kFailed) return State::kFailed;
    if (older_state_ == State::kEnded) {
      if (row_ == nullptr) return State::kEnded;
      order_ = -1;
    } else {
      order_ = row_ == nullptr ? 1 : row_->key().compare(older_key_);
    }
    key_ = order_ <= 0 ? row_->key() : older_key_;
    // One key takes at most two steps. After that many, a resumed iterator is sure to get further.
    if (passes_max_ > 0 && steps >= 2 && passed() - passed_before > passes_max_) {
      return State::kPaused;
    }
    if (order_ >= 0) {
      if (const DeletedSpans::Span* const span = view_->deleted().Find(key_)) {
        older_->Seek(span->end);
        OnOlderMoved();
        continue;
      }
      if (older_state_ == State::kPaused) return State::kPaused;
    }
    const Memtable::Entry entry = order_ <= 0 ? view_->Read(*row_) : Memtable::Entry();
    if (entry.value.has_value() || (!entry.known && order_ >= 0)) {
      value_ = entry.value.has_value() ? *entry.value : older_->value();
      return State::kOnRow;
    }
    LeaveKey();
  }
}

}  // namespace rasputin::kv
