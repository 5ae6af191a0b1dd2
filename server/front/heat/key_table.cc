// See key_table.h.

#include "server/front/heat/key_table.h"

#include <glog/logging.h>

#include <algorithm>

namespace rasputin::server::heat_map {

KeyTable::Id KeyTable::Add(absl::string_view key) {
  const auto place =
      std::lower_bound(in_order_.begin(), in_order_.end(), key,
                       [this](Id id, absl::string_view wanted) { return Get(id) < wanted; });
  if (place != in_order_.end() && Get(*place) == key) return *place;
  CHECK_GT(room(), 0u);
  if (free_.empty()) {
    free_.push_back(static_cast<Id>(keys_.size()));
    keys_.emplace_back();
  }
  const Id id = free_.back();
  free_.pop_back();
  keys_[id] = ShortKey(key);
  in_order_.insert(place, id);
  return id;
}

void KeyTable::Retain(const std::vector<bool>& kept) {
  const auto gone = std::stable_partition(in_order_.begin(), in_order_.end(),
                                          [&kept](Id id) { return kept[id]; });
  free_.insert(free_.end(), gone, in_order_.end());
  in_order_.erase(gone, in_order_.end());
}

}  // namespace rasputin::server::heat_map
