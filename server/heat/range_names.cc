// See range_names.h.

#include "server/heat/range_names.h"

#include <algorithm>
#include <cstddef>

#include "client/route/full_key.h"
#include "server/heat/spans.h"
#include "server/heat/window.h"

namespace rasputin::server {
namespace {

constexpr size_t kRunsMax = 512;

using LiveRanges = std::vector<const type::v1::RangeDescriptor*>;

template <typename Wanted>
LiveRanges ListLive(const client::Router& router, const Wanted& wanted) {
  LiveRanges ranges;
  ranges.reserve(router.RangeCount());
  router.VisitRanges([&](const type::v1::RangeDescriptor& range) {
    if (!range.dropped() && wanted(range.collection_id())) ranges.push_back(&range);
  });
  return ranges;
}

// Returns the number of ranges whose shortened first key is below `key`.
size_t CountBelow(const LiveRanges& ranges, absl::string_view key) {
  const auto below = [key](const type::v1::RangeDescriptor* range) {
    return heat_map::Shorten(range->start_key()) < key;
  };
  return static_cast<size_t>(std::partition_point(ranges.begin(), ranges.end(), below) -
                             ranges.begin());
}

void NameRow(const LiveRanges& ranges, bool follows_equal_keys, admin::v1::HeatRow* row) {
  const std::string start = client::FullKey(row->collection_id(), row->start_key());
  size_t first = CountBelow(ranges, start);
  const size_t beyond_start = CountBelow(ranges, start + '\0');
  size_t beyond = CountBelow(ranges, row->end_key().empty()
                                         ? heat_map::EndOfCollection(row->collection_id())
                                         : client::FullKey(row->collection_id(), row->end_key()));
  if (first == beyond_start) {
    // No range begins at the row's first key, so the one before it may hold that key.
    if (first > 0 && ranges[first - 1]->collection_id() == row->collection_id() &&
        client::KeyInBounds(start, ranges[first - 1]->start_key(), ranges[first - 1]->end_key())) {
      --first;
    }
  } else if (!row->end_key().empty() && row->end_key() == row->start_key()) {
    // The last of the ranges that begin with these bytes reaches into the next row.
    beyond = std::max(first + 1, beyond_start - 1);
  } else if (follows_equal_keys) {
    first = beyond_start - 1;
  }
  if (first >= beyond) return;
  row->set_range_id(ranges[first]->range_id());
  row->set_ranges(static_cast<uint32_t>(beyond - first));
}

}  // namespace

DirectorySample SampleDirectory(const client::Router& router,
                                const admin::v1::GetHeatMapRequest& request) {
  const LiveRanges ranges = ListLive(
      router, [&request](uint64_t id) { return heat_map::IsShown(request.collection_id(), id); });
  const size_t stride = (ranges.size() + kRunsMax - 1) / kRunsMax;
  DirectorySample sample;
  for (size_t i = 0; i < ranges.size(); ++i) {
    if (i == 0 || sample.back().ranges == stride ||
        ranges[i]->collection_id() != ranges[i - 1]->collection_id()) {
      sample.push_back({std::string(heat_map::Shorten(ranges[i]->start_key()))});
    }
    ++sample.back().ranges;
  }
  return sample;
}

void NameRanges(const client::Router& router, admin::v1::GetHeatMapResponse* map) {
  const LiveRanges ranges = ListLive(router, [](uint64_t) { return true; });
  const admin::v1::HeatRow* before = nullptr;
  for (admin::v1::HeatRow& row : *map->mutable_rows()) {
    NameRow(ranges,
            before != nullptr && before->collection_id() == row.collection_id() &&
                before->start_key() == row.start_key(),
            &row);
    before = &row;
  }
}

}  // namespace rasputin::server
