// A queue that is searched by bisection: sequences only grow.

#include "consensus/log/entry_cache.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>

namespace rasputin::consensus::log {

void EntryCache::Add(uint64_t sequence, const absl::Cord& payload, Name name) {
  CHECK(items_.empty() || items_.back().sequence < sequence);
  items_.push_back({sequence, payload, name});
  bytes_ += Cost(items_.back());
  Evict();
}

const absl::Cord* EntryCache::Find(uint64_t sequence) const {
  if (items_.empty() || sequence < items_.front().sequence || sequence > items_.back().sequence) {
    return nullptr;
  }
  // Nearly all records are entries, so the item is at or soon after the place that it would have
  // if the sequences had no gaps.
  const size_t last = items_.size() - 1;
  const size_t low = last - std::min<uint64_t>(last, items_.back().sequence - sequence);
  size_t span = 1;
  while (low + span <= last && items_[low + span - 1].sequence < sequence) span *= 2;
  const auto begin = items_.begin() + static_cast<ptrdiff_t>(low);
  const auto end = items_.begin() + static_cast<ptrdiff_t>(std::min(low + span, last + 1));
  auto found = std::lower_bound(begin, end, sequence, [](const Item& item, uint64_t wanted) {
    return item.sequence < wanted;
  });
  if (found->sequence != sequence) return nullptr;
  return &found->payload;
}

void EntryCache::SetWrittenBelow(uint64_t sequence) {
  CHECK_GE(sequence, written_below_);
  written_below_ = sequence;
  Evict();
}

void EntryCache::PopFront() {
  bytes_ -= Cost(items_.front());
  items_.pop_front();
}

void EntryCache::Evict() {
  while (bytes_ > bytes_max_ && CanEvict()) PopFront();
}

}  // namespace rasputin::consensus::log
