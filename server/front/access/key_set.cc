// See key_set.h.

#include "server/front/access/key_set.h"

#include <algorithm>
#include <iterator>

namespace rasputin::server {

KeySet::KeySet(std::vector<KeyInterval> intervals) {
  std::sort(intervals.begin(), intervals.end(),
            [](const KeyInterval& a, const KeyInterval& b) { return a.start < b.start; });
  for (const KeyInterval& next : intervals) {
    if (next.empty()) continue;
    KeyInterval* last = intervals_.empty() ? nullptr : &intervals_.back();
    if (last != nullptr && (last->end.empty() || next.start <= last->end)) {
      last->end = HigherEnd(last->end, next.end);
    } else {
      intervals_.push_back(next);
    }
  }
}

std::vector<KeyInterval>::const_iterator KeySet::FirstEndingAbove(absl::string_view key) const {
  return std::partition_point(intervals_.begin(), intervals_.end(),
                              [key](const KeyInterval& one) { return !one.EndsAbove(key); });
}

const KeyInterval* KeySet::Find(absl::string_view key) const {
  const auto found = FirstEndingAbove(key);
  return found != intervals_.end() && found->start <= key ? &*found : nullptr;
}

std::optional<KeyInterval> KeySet::Hull(KeyInterval bounds) const {
  const auto first = FirstEndingAbove(bounds.start);
  const auto beyond = std::partition_point(
      first, intervals_.end(), [&](const KeyInterval& one) { return bounds.EndsAbove(one.start); });
  if (first == beyond || bounds.empty()) return std::nullopt;
  const absl::string_view end = std::prev(beyond)->end;
  return KeyInterval{std::max(first->start, bounds.start),
                     HigherEnd(end, bounds.end) == end ? bounds.end : end};
}

}  // namespace rasputin::server
