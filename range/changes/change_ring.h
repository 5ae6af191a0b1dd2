// Keeps the recent changes of one range in memory, in the order of their positions [T-20].
//
// The rings of a store share one limit. The largest gives way, so that a busy range does not take
// the changes of a quiet one. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_CHANGES_CHANGE_RING_H_
#define RASPUTIN_RANGE_CHANGES_CHANGE_RING_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <utility>

#include "absl/strings/string_view.h"
#include "kv/changes/change.h"

namespace rasputin::range {

class ChangeRing {
 public:
  struct Memory {
    uint64_t bytes_max = 0;
    uint64_t bytes = 0;
    std::map<std::pair<uint64_t, uint64_t>, ChangeRing*> by_size;  // The key ends with the range.
  };

  // The ring will get every change above `floor`. `memory` must outlive it.
  ChangeRing(uint64_t range_id, uint64_t floor, Memory* memory, bool has_previous = false)
      : range_id_(range_id), since_(floor), memory_(memory), has_previous_(has_previous) {}
  ~ChangeRing() { Resize(0); }
  ChangeRing(const ChangeRing&) = delete;
  ChangeRing& operator=(const ChangeRing&) = delete;

  // Takes changes in any order. Settle must follow before the next Read.
  void Add(kv::KeyChange change) { changes_.push_back(std::move(change)); }
  // Sorts the new changes in, and keeps all rings within the limit.
  void Settle();
  // Fills a new ring with the newest changes of the keys from `start` on.
  void Inherit(const ChangeRing& parent, absl::string_view start);

  // Returns whether its changes have their previous values, which only some readers want.
  bool has_previous() const { return has_previous_; }
  bool Covers(const kv::ChangePosition& from) const { return from.version > since_; }
  // Adds the changes of the user keys [start, end) from a position up to a checkpoint to the page,
  // and returns the position after them. It takes its work from `*steps`, but always gets on.
  kv::ChangePosition Read(absl::string_view start, absl::string_view end,
                          const kv::ChangePosition& from, uint64_t checkpoint, kv::ChangePage* page,
                          int64_t* steps) const;

 private:
  void DropOldest(uint64_t bytes);
  void Resize(uint64_t bytes);

  const uint64_t range_id_;
  uint64_t since_;  // The ring has every change above this version.
  Memory* const memory_;
  bool has_previous_;
  std::deque<kv::KeyChange> changes_;
  size_t settled_ = 0;  // This many changes are in order, and counted in `bytes_`.
  uint64_t bytes_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CHANGES_CHANGE_RING_H_
