// See event_window.h.

#include "server/front/services/etcd/watch/event_window.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

namespace rasputin::server {
namespace {

// A batch takes no further revision beyond these. Many clients accept at most 4 MiB in a message.
constexpr uint64_t kWindowBatchBytes = 1 << 20;
constexpr uint64_t kWindowBatchSteps = 4096;

}  // namespace

bool EventWindow::Covers(uint64_t from, const WatchView& view) const {
  return from >= first_ && std::max(from, view.previous_from) >= first_with_previous_;
}

void EventWindow::Append(std::vector<WatchEvent> events, uint64_t through, bool with_previous) {
  CHECK_GE(through, position_);
  for (WatchEvent& event : events) {
    CHECK(event.revision > position_ && event.revision <= through);
    bytes_ += event.MemoryBytes();
    *memory_bytes_ += event.MemoryBytes();
    events_.push_back(std::move(event));
  }
  if (!with_previous && through > position_) first_with_previous_ = through + 1;
  position_ = through;
}

void EventWindow::SkipTo(uint64_t position) {
  CHECK_GE(position, position_);
  Trim(0);
  position_ = position;
  first_ = position + 1;
}

void EventWindow::Trim(uint64_t bytes_max) {
  while (!events_.empty() && (bytes_ > bytes_max || events_.front().revision < first_)) {
    first_ = events_.front().revision + 1;
    bytes_ -= events_.front().MemoryBytes();
    *memory_bytes_ -= events_.front().MemoryBytes();
    events_.pop_front();
  }
}

uint64_t EventWindow::Fill(const storage::v1::KeyspaceInterval& keys, const WatchView& view,
                           uint64_t from, uint64_t until, WatchBatch* batch) const {
  CHECK(Covers(from, view) && from <= until && until <= position_);
  auto event = std::partition_point(events_.begin(), events_.end(),
                                    [&](const WatchEvent& one) { return one.revision < from; });
  uint64_t steps = 0;
  batch->through = until;
  for (uint64_t last = 0; event != events_.end() && event->revision <= until; ++event, ++steps) {
    if (std::exchange(last, event->revision) != event->revision) {
      const uint64_t size = batch->events().size();
      const uint64_t added = std::max(event->plain.size(), event->with_previous.size());
      if (steps >= kWindowBatchSteps || (size != 0 && size + added > kWindowBatchBytes)) {
        batch->through = event->revision - 1;
        break;
      }
    }
    if (event->key >= keys.start() && (keys.end().empty() || event->key < keys.end())) {
      batch->Add(*event, view);
    }
  }
  return steps;
}

}  // namespace rasputin::server
