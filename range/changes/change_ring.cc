// See change_ring.h.

#include "range/changes/change_ring.h"

#include <glog/logging.h>

#include <algorithm>

#include "range/changes/interval_map.h"

namespace rasputin::range {
namespace {

using kv::ChangePosition;
using kv::KeyChange;

// A split looks at this much of the parent's ring, which takes about a millisecond.
constexpr uint64_t kInheritedBytesMax = 2 << 20;
// Passing this many changes in memory costs as much as one step through the engine.
constexpr int kChangesPerStep = 8;

uint64_t MemoryOf(const KeyChange& change) {
  return sizeof(change) + change.position.key.size() + change.value.size() + change.previous.size();
}

bool InOrder(const KeyChange& a, const KeyChange& b) { return a.position < b.position; }

}  // namespace

void ChangeRing::Settle() {
  if (settled_ == changes_.size()) return;
  const auto added = changes_.begin() + static_cast<ptrdiff_t>(settled_);
  uint64_t bytes = bytes_;
  for (auto change = added; change != changes_.end(); ++change) bytes += MemoryOf(*change);
  // Only resolves come out of order.
  if (!std::is_sorted(settled_ == 0 ? added : added - 1, changes_.end(), InOrder)) {
    std::sort(added, changes_.end(), InOrder);
    std::inplace_merge(std::upper_bound(changes_.begin(), added, *added, InOrder), added,
                       changes_.end(), InOrder);
  }
  settled_ = changes_.size();
  Resize(bytes);
  while (memory_->bytes > memory_->bytes_max) {
    memory_->by_size.rbegin()->second->DropOldest(memory_->bytes - memory_->bytes_max);
  }
}

void ChangeRing::DropOldest(uint64_t bytes) {
  uint64_t dropped = 0;
  for (; dropped < bytes && settled_ > 0; --settled_) {
    since_ = std::max(since_, changes_.front().position.version);
    dropped += MemoryOf(changes_.front());
    changes_.pop_front();
  }
  Resize(bytes_ - dropped);
}

void ChangeRing::Resize(uint64_t bytes) {
  memory_->by_size.erase({bytes_, range_id_});
  memory_->bytes = memory_->bytes - bytes_ + bytes;
  bytes_ = bytes;
  if (bytes_ != 0) memory_->by_size[{bytes_, range_id_}] = this;
}

void ChangeRing::Inherit(const ChangeRing& parent, absl::string_view start) {
  CHECK(changes_.empty());
  CHECK_EQ(parent.settled_, parent.changes_.size());
  since_ = parent.since_;
  has_previous_ = parent.has_previous_;
  uint64_t bytes = 0;
  for (auto change = parent.changes_.rbegin(); change != parent.changes_.rend(); ++change) {
    bytes += MemoryOf(*change);
    if (bytes > kInheritedBytesMax) {
      since_ = std::max(since_, change->position.version);
      break;
    }
    if (change->position.key >= start) changes_.push_front(*change);
  }
  Settle();
}

ChangePosition ChangeRing::Read(absl::string_view start, absl::string_view end,
                                const ChangePosition& from, uint64_t checkpoint,
                                kv::ChangePage* page, int64_t* steps) const {
  CHECK_EQ(settled_, changes_.size());
  auto change = std::partition_point(changes_.begin(), changes_.end(),
                                     [&](const KeyChange& one) { return one.position < from; });
  for (int passed = 1; change != changes_.end(); ++change, ++passed) {
    const ChangePosition& position = change->position;
    if (position.version > checkpoint) break;
    if (passed % kChangesPerStep == 0 && --*steps <= 0 && !page->EndsWith(position.version)) {
      return position;
    }
    const bool wanted = position.key >= start && IsBeforeEnd(position.key, end);
    if (wanted && !page->Add(*change)) return position;
  }
  return ChangePosition::After(checkpoint);
}

}  // namespace rasputin::range
