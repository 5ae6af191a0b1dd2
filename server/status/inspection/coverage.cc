// See coverage.h.

#include "server/status/inspection/coverage.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "absl/strings/string_view.h"
#include "range/types/descriptor.h"
#include "range/types/merge.h"

namespace rasputin::server {

Coverage FindCoverage(const Survey& survey) {
  Coverage coverage;
  std::set<uint64_t> told;
  for (const SurveyedStore& store : survey.stores) {
    const inspection::v1::StoreHealth& health = store.answer.health().store();
    for (const range::RangeDescriptor& range : health.led_ranges()) {
      coverage.led[range.range_id()] = &range;
      if (!range::IsFrozen(range)) told.insert(range.range_id());
    }
  }
  std::multimap<absl::string_view, const range::RangeDescriptor*> by_start;
  for (const auto& [id, range] : coverage.led) by_start.emplace(range->start_key(), range);
  range::RangeDescriptor nothing;
  nothing.set_end_key(range::CollectionPrefix(range::kMetaCollectionId));
  const range::RangeDescriptor* furthest = &nothing;
  for (const auto& [start, range] : by_start) {
    if (range::Overlaps(*furthest, *range) && told.contains(furthest->range_id()) &&
        told.contains(range->range_id())) {
      coverage.overlapping.insert({furthest->range_id(), range->range_id()});
    }
    const std::string& end = furthest->end_key();
    if (end.empty()) continue;
    coverage.has_gap |= start > end;
    if (range->end_key().empty() || range->end_key() > end) furthest = range;
  }
  coverage.has_gap |= !furthest->end_key().empty();
  return coverage;
}

}  // namespace rasputin::server
