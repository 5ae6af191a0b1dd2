// See directory_sample.h.

#include "server/front/heat/directory_sample.h"

#include <algorithm>
#include <cstddef>

#include "api/route/full_key.h"
#include "server/front/heat/spans.h"
#include "server/front/heat/window.h"

namespace rasputin::server {
namespace {

// Returns the number of ranges whose shortened first key is below `key`.
size_t CountBelow(const DirectorySample& directory, const std::string& key) {
  const auto below = [&key](const SampledRange& range) { return range.start_key < key; };
  return static_cast<size_t>(std::partition_point(directory.begin(), directory.end(), below) -
                             directory.begin());
}

void NameRow(const DirectorySample& directory, bool follows_equal_keys, admin::v1::HeatRow* row) {
  const uint64_t id = row->collection_id();
  const std::string start = api::FullKey(id, row->start_key());
  size_t first = CountBelow(directory, start);
  const size_t beyond_start = CountBelow(directory, start + '\0');
  size_t beyond = CountBelow(directory, row->end_key().empty() ? heat_map::EndOfCollection(id)
                                                               : api::FullKey(id, row->end_key()));
  if (first == beyond_start) {
    // No range begins at the row's first key, so the one before it holds that key.
    if (first > 0 && api::CollectionOf(directory[first - 1].start_key) == id) --first;
  } else if (!row->end_key().empty() && row->end_key() == row->start_key()) {
    // The last of the ranges that begin with these bytes reaches into the next row.
    beyond = std::max(first + 1, beyond_start - 1);
  } else if (follows_equal_keys) {
    first = beyond_start - 1;
  }
  if (first >= beyond) return;
  row->set_range_id(directory[first].range_id);
  row->set_ranges(static_cast<uint32_t>(beyond - first));
}

}  // namespace

DirectorySample SampleDirectory(const api::Router& router,
                                const admin::v1::GetHeatMapRequest& request) {
  DirectorySample sample;
  sample.reserve(router.RangeCount());
  router.VisitRanges([&](const type::v1::RangeDescriptor& range) {
    if (range.dropped() || !heat_map::IsShown(request.collection_id(), range.collection_id()))
      return;
    sample.push_back({std::string(heat_map::Shorten(range.start_key())), range.range_id()});
  });
  return sample;
}

void NameRows(const DirectorySample& directory, admin::v1::GetHeatMapResponse* map) {
  const admin::v1::HeatRow* before = nullptr;
  for (admin::v1::HeatRow& row : *map->mutable_rows()) {
    NameRow(directory,
            before != nullptr && before->collection_id() == row.collection_id() &&
                before->start_key() == row.start_key(),
            &row);
    before = &row;
  }
}

}  // namespace rasputin::server
