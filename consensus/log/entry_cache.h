// Payloads of recent entries of all ranges, in the order of their records' sequences.
//
// Bounded: the oldest go first, but never one that is not written yet (it has no other home). Cords
// are shared, not copied. Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_LOG_ENTRY_CACHE_H_
#define RASPUTIN_CONSENSUS_LOG_ENTRY_CACHE_H_

#include <cstddef>
#include <cstdint>
#include <deque>

#include "absl/strings/cord.h"

namespace rasputin::consensus::log {

class EntryCache {
 public:
  // Names an entry for ForgetUnneeded.
  struct Name {
    uint64_t range = 0;
    uint64_t index = 0;
  };

  // `bytes_max` counts payloads and what it costs to keep them.
  explicit EntryCache(uint64_t bytes_max) : bytes_max_(bytes_max) {}

  // `sequence` is above all before it (CHECK).
  void Add(uint64_t sequence, const absl::Cord& payload, Name name = {0, 0});
  // nullptr: not held (any more). Valid until the next change.
  const absl::Cord* Find(uint64_t sequence) const;
  // Records below `sequence` are written: they may be forgotten.
  void SetWrittenBelow(uint64_t sequence);

  // Forgets up to `count_max` of the oldest written items, and stops at the first that `is_needed`.
  template <typename IsNeeded>
  void ForgetUnneeded(size_t count_max, IsNeeded is_needed) {
    for (; count_max > 0 && CanEvict() && !is_needed(items_.front().name); --count_max) PopFront();
  }

  uint64_t bytes() const { return bytes_; }
  size_t size() const { return items_.size(); }

 private:
  struct Item {
    uint64_t sequence = 0;
    absl::Cord payload;
    Name name;
  };
  static uint64_t Cost(const Item& item) { return sizeof(Item) + item.payload.size(); }
  bool CanEvict() const { return !items_.empty() && items_.front().sequence < written_below_; }
  void PopFront();
  void Evict();

  const uint64_t bytes_max_;
  std::deque<Item> items_;
  uint64_t bytes_ = 0;
  uint64_t written_below_ = 0;
};

}  // namespace rasputin::consensus::log

#endif  // RASPUTIN_CONSENSUS_LOG_ENTRY_CACHE_H_
