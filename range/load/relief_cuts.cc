// See relief_cuts.h.

#include "range/load/relief_cuts.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/amounts.h"
#include "range/load/figures.h"
#include "range/types/descriptor.h"
#include "range/types/store_summary.h"

namespace rasputin::range {
namespace {

// An interval is hot if it has this share of the requests in at most a quarter of the data. The
// outermost of 20 samples leave a tenth of the requests outside, so the share cannot be near 1.
constexpr double kHotIntervalShareMin = 0.65;
constexpr uint64_t kHotIntervalDivisor = 4;
// The samples cannot tell more parts apart.
constexpr size_t kReliefPartsMax = 8;

// A key at which the range could be cut. It is empty for the range's own bounds.
struct CutPoint {
  std::string key;
  double load_before = 0;  // This is a share of the requests.
  uint64_t bytes_before = 0;
};

struct HotInterval {
  size_t first = 0;  // These are positions among the points.
  size_t last = 0;
  double load = 0;
  uint64_t bytes = 0;
};

std::vector<CutPoint> ListCutPoints(const SplitInput& input) {
  const RangeDescriptor& range = *input.descriptor;
  std::vector<CutPoint> points(1);
  for (const KeySample& sample : *input.samples) {
    const auto total = static_cast<double>(sample.total());
    if (sample.total() < kObservationsMin || sample.across >= kAcrossMax * total) continue;
    std::string key = input.round == nullptr ? sample.key : input.round(sample.key);
    if (!ValidateSplit(range, key, range.collection_id()).ok()) continue;
    points.push_back({std::move(key), sample.left / total});
  }
  std::ranges::stable_sort(points, {}, &CutPoint::key);
  points.push_back({"", 1, input.size_bytes});
  return points;
}

// Returns the narrowest hot interval, widened for more load as long as a copy stays about as cheap.
std::optional<HotInterval> FindHotInterval(const std::vector<CutPoint>& points) {
  std::vector<HotInterval> hot;
  for (size_t first = 0; first < points.size(); ++first) {
    for (size_t last = first + 1; last < points.size(); ++last) {
      const double load = points[last].load_before - points[first].load_before;
      const uint64_t begin = points[first].bytes_before;
      const uint64_t bytes = std::max(points[last].bytes_before, begin) - begin;
      if (load >= kHotIntervalShareMin && bytes <= points.back().bytes_before / kHotIntervalDivisor)
        hot.push_back({first, last, load, bytes});
    }
  }
  if (hot.empty()) return std::nullopt;
  const uint64_t least = std::ranges::min(hot, {}, &HotInterval::bytes).bytes;
  const uint64_t limit = std::max(2 * least, kSmallRangeBytes / 2);
  std::erase_if(hot, [limit](const HotInterval& one) { return one.bytes > limit; });
  return std::ranges::max(hot, {}, &HotInterval::load);
}

size_t CountRelievingOutsiders(const SplitInput& input) {
  return std::ranges::count_if(input.strain->relieving_stores, [&input](uint64_t store) {
    return FindStore(*input.descriptor, consensus::StoreId(store)) == nullptr;
  });
}

// The range's own stores are one set. Other ranges fill their share of all sets.
size_t CountReliefParts(const SplitInput& input, size_t outsiders) {
  const size_t sets = 1 + outsiders / std::max(input.descriptor->replicas_size(), 1);
  const auto parts = std::lround(input.store_share * static_cast<double>(sets));
  return std::clamp<size_t>(parts, 2, kReliefPartsMax);
}

}  // namespace

ReliefCuts FindReliefCuts(const SplitInput& input, bool divides) {
  const size_t outsiders = CountRelievingOutsiders(input);
  if (outsiders == 0) return {};
  std::vector<CutPoint> points = ListCutPoints(input);
  std::optional<HotInterval> hot;
  if (input.size_bytes > kSmallRangeBytes && input.bytes_before != nullptr) {
    for (CutPoint& point : points) {
      if (!point.key.empty()) point.bytes_before = input.bytes_before(point.key);
    }
    hot = FindHotInterval(points);
  }
  const size_t parts = divides ? CountReliefParts(input, outsiders) : 1;
  if (!hot.has_value() && parts <= 2) return {};

  const HotInterval cut = hot.value_or(HotInterval{0, points.size() - 1, 1});
  const auto first = points.begin() + static_cast<ptrdiff_t>(cut.first);
  const auto last = points.begin() + static_cast<ptrdiff_t>(cut.last);
  std::set<std::string> keys = {first->key, last->key};
  for (size_t part = 1; part < parts; ++part) {
    const double wanted =
        first->load_before + cut.load * static_cast<double>(part) / static_cast<double>(parts);
    const auto miss = [wanted](const CutPoint& one) { return std::abs(one.load_before - wanted); };
    keys.insert(std::ranges::min_element(first, last + 1, {}, miss)->key);
  }
  keys.erase("");
  ReliefCuts cuts{{keys.begin(), keys.end()}, ""};
  if (hot.has_value()) {
    cuts.text = absl::StrCat(FormatShare(cut.load), " of the requests are for ",
                             api::SizeText(cut.bytes), " of its ", api::SizeText(input.size_bytes),
                             ", which are cut out so that they can be copied alone");
  } else {
    cuts.text = absl::StrCat("it is cut into ", keys.size() + 1, " parts, because ", outsiders,
                             " stores without a replica of it have room");
  }
  return cuts;
}

}  // namespace rasputin::range
