// See spans.h.

#include "server/front/heat/spans.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "api/route/full_key.h"
#include "server/front/heat/cuts.h"

namespace rasputin::server::heat_map {
namespace {

// The borders of collections take at most this many of a column's cuts.
constexpr size_t kBordersMax = 96;

// Says how many ranges lie between two keys. It reads the directory at most once, and only if
// asked.
class RangeCounter {
 public:
  explicit RangeCounter(const api::Router* router) : router_(router) {}

  // Returns at least 1.
  double Between(absl::string_view start, absl::string_view end) {
    if (starts_.empty()) {
      starts_.reserve(router_->RangeCount());
      router_->VisitRanges([this](const type::v1::RangeDescriptor& range) {
        starts_.push_back(Shorten(range.start_key()));
      });
    }
    const auto first = std::lower_bound(starts_.begin(), starts_.end(), start);
    return std::max(1.0, static_cast<double>(std::lower_bound(first, starts_.end(), end) - first));
  }

 private:
  const api::Router* const router_;
  std::vector<absl::string_view> starts_;
};

// Cuts overlapping spans at each other's bounds, and appends the results.
void AppendOverlay(const Span* begin, const Span* end, RangeCounter* counter,
                   std::vector<Span>* out) {
  std::vector<absl::string_view> keys;
  bool shared = false;
  for (const Span* span = begin; span != end; ++span) {
    keys.insert(keys.end(), {span->start, span->end});
    shared |= span->ranges > 1;
  }
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  const size_t base = out->size();
  std::vector<double> ranges_below = {0};
  for (size_t i = 0; i + 1 < keys.size(); ++i) {
    out->push_back({keys[i], keys[i + 1]});
    ranges_below.push_back(ranges_below[i] + (shared ? counter->Between(keys[i], keys[i + 1]) : 1));
  }
  const auto place_of = [&keys](absl::string_view key) {
    return static_cast<size_t>(std::lower_bound(keys.begin(), keys.end(), key) - keys.begin());
  };
  for (const Span* span = begin; span != end; ++span) {
    const size_t first = place_of(span->start);
    const size_t beyond = place_of(span->end);
    for (size_t i = first; i < beyond; ++i) {
      const double share =
          (ranges_below[i + 1] - ranges_below[i]) / (ranges_below[beyond] - ranges_below[first]);
      Span& cut = (*out)[base + i];
      for (size_t m = 0; m < cut.counts.size(); ++m) cut.counts[m] += span->counts[m] * share;
      cut.ranges = std::max({cut.ranges, 1.0, span->ranges * share});
    }
  }
}

// Returns spans without overlaps, with a span without load in each gap.
std::vector<Span> Flatten(const std::vector<Span>& spans, const api::Router& router) {
  RangeCounter counter(&router);
  std::vector<Span> flat;
  flat.reserve(2 * spans.size());
  for (size_t first = 0, beyond = 0; first < spans.size(); first = beyond) {
    absl::string_view end = spans[first].end;
    for (beyond = first + 1; beyond < spans.size() && spans[beyond].start < end; ++beyond) {
      end = std::max(end, spans[beyond].end);
    }
    if (!flat.empty() && flat.back().end != spans[first].start) {
      flat.push_back({flat.back().end, spans[first].start});
    }
    if (beyond == first + 1) {
      flat.push_back(spans[first]);
    } else {
      AppendOverlay(spans.data() + first, spans.data() + beyond, &counter, &flat);
    }
  }
  return flat;
}

// Each measure counts by the share of its total, so that few large values matter as much as many
// small ones.
std::vector<Piece> PiecesOfSpans(const std::vector<Span>& flat) {
  Span total;
  for (const Span& span : flat) total.AddLoad(span);
  Counts scale{};
  for (size_t m = 0; m < scale.size(); ++m) {
    scale[m] = total.counts[m] > 0 ? 1 / total.counts[m] : 0;
  }
  std::vector<Piece> pieces(flat.size());
  Counts before{};
  for (size_t i = 0; i < flat.size(); ++i) {
    const double for_each_range = 1 / std::max(1.0, flat[i].ranges);
    for (size_t m = 0; m < scale.size(); ++m) {
      const double share = flat[i].counts[m] * scale[m];
      const double density = share * for_each_range;
      pieces[i].mass += share;
      pieces[i].contrast = std::max(pieces[i].contrast, std::abs(density - before[m]));
      before[m] = density;
    }
  }
  return pieces;
}

// Keeps the meta range and the busiest collections apart from all others.
void MarkBorders(const std::vector<Span>& flat, std::vector<Piece>* pieces) {
  struct Run {
    absl::string_view prefix;
    size_t begin = 0;
    size_t end = 0;
    double mass = 0;
  };
  std::vector<Run> runs;
  for (size_t i = 0; i < flat.size(); ++i) {
    if (flat[i].ranges == 0) continue;
    const absl::string_view prefix = flat[i].start.substr(0, api::kKeyPrefixBytes);
    if (runs.empty() || runs.back().prefix != prefix) runs.push_back({prefix, i});
    runs.back().end = i + 1;
    runs.back().mass += (*pieces)[i].mass;
  }
  if (api::CollectionOf(runs.front().prefix) == api::kMetaCollectionId) {
    runs.front().mass = std::numeric_limits<double>::max();
  }
  std::stable_sort(runs.begin(), runs.end(),
                   [](const Run& a, const Run& b) { return a.mass > b.mass; });
  size_t borders = 0;
  for (const Run& run : runs) {
    if (borders + 2 > kBordersMax) break;
    for (const size_t i : {run.begin, run.end}) {
      if (i < pieces->size() && !std::exchange((*pieces)[i].begins_group, true)) ++borders;
    }
  }
}

}  // namespace

void Span::AddLoad(const Span& other) {
  for (size_t m = 0; m < counts.size(); ++m) counts[m] += other.counts[m];
  ranges += other.ranges;
}

std::string EndOfCollection(uint64_t collection_id) {
  if (collection_id == UINT64_MAX) return std::string(kShortKeyBytes + 1, '\xff');
  return api::KeyPrefix(collection_id + 1);
}

Span SpanOfRange(absl::string_view start, absl::string_view end, SpareKeys* spare) {
  Span span{Shorten(start), Shorten(end)};
  if (start.substr(0, api::kKeyPrefixBytes) != end.substr(0, api::kKeyPrefixBytes)) {
    span.end = spare->emplace_front(EndOfCollection(api::CollectionOf(start)));
  } else if (span.end <= span.start) {
    span.end = spare->emplace_front(std::string(span.start) + '\0');
  }
  return span;
}

std::vector<Span> Condense(const std::vector<Span>& spans, const api::Router& router) {
  if (spans.empty()) return {};
  const std::vector<Span> flat = Flatten(spans, router);
  std::vector<Piece> pieces = PiecesOfSpans(flat);
  MarkBorders(flat, &pieces);
  std::vector<size_t> cuts = ChooseCuts(pieces, kPartsMax - 1);
  cuts.push_back(flat.size());
  std::vector<Span> parts;
  parts.reserve(cuts.size());
  for (size_t group = 0; group + 1 < cuts.size(); ++group) {
    parts.push_back({flat[cuts[group]].start, flat[cuts[group + 1] - 1].end});
    for (size_t i = cuts[group]; i < cuts[group + 1]; ++i) parts.back().AddLoad(flat[i]);
  }
  parts.push_back({flat.back().end, flat.back().end});
  return parts;
}

}  // namespace rasputin::server::heat_map
