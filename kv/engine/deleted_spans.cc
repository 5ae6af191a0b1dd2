// See deleted_spans.h.

#include "kv/engine/deleted_spans.h"

#include <algorithm>
#include <iterator>

namespace rasputin::kv {

void DeletedSpans::Add(const Span& deleted) {
  const auto first = FirstEndingAfter(deleted.begin);
  auto after = first;
  while (after != spans_.end() && after->begin < deleted.end) ++after;
  std::vector<Span> replacement;
  if (first != after && first->begin < deleted.begin) {
    replacement.push_back({first->begin, deleted.begin, first->sequence});
  }
  replacement.push_back(deleted);
  if (first != after && std::prev(after)->end > deleted.end) {
    replacement.push_back({deleted.end, std::prev(after)->end, std::prev(after)->sequence});
  }
  spans_.insert(spans_.erase(first, after), replacement.begin(), replacement.end());
}

std::vector<DeletedSpans::Span>::const_iterator DeletedSpans::FirstEndingAfter(
    absl::string_view key) const {
  return std::partition_point(spans_.begin(), spans_.end(),
                              [key](const Span& span) { return span.end <= key; });
}

}  // namespace rasputin::kv
