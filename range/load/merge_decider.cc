// See merge_decider.h. The cheap and lasting obstacles come before those that time removes, so that
// the reason given is the one that counts; the stores come last, since replicas are moved only for
// a merge that nothing else stands against.

#include "range/load/merge_decider.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/amounts.h"
#include "kv/types/survey.h"
#include "range/load/figures.h"
#include "range/load/load_window.h"
#include "range/types/descriptor.h"
#include "range/types/headroom.h"

namespace rasputin::range {
namespace {

using type::v1::RangeLoad;
using type::v1::SplitThresholds;

// Neighbours merge below this part of the size threshold, in hundredths. The part is higher
// if they were split for relief.
constexpr uint64_t kMergedSizePercent = 50;
constexpr uint64_t kReliefSizePercent = 80;
// Each of them may have this part of the threshold for time series.
constexpr uint64_t kSeriesPercent = 20;
// This is about half of the share from which a range is split for relief.
constexpr double kStrainedShareMax = 1.0 / 6;
// A range is large from this part of the threshold that has not grown, in hundredths.
constexpr uint64_t kLargeSizePercent = 20;
constexpr double kAlignedWritesPerSecondMin = 1;

uint64_t PercentOf(uint64_t bytes, uint64_t percent) {
  return bytes / 100 * percent + bytes % 100 * percent / 100;
}

// Store to role; a voter may be written in two ways.
std::map<uint64_t, int> MembersOf(const RangeDescriptor& descriptor) {
  std::map<uint64_t, int> members;
  for (const auto& replica : descriptor.replicas()) {
    const bool unsaid = replica.role() == type::v1::REPLICA_ROLE_UNSPECIFIED;
    members[replica.store_id()] = unsaid ? type::v1::REPLICA_ROLE_VOTER : replica.role();
  }
  return members;
}

// What is under way with a range, empty: nothing.
std::string Busy(const RangeDescriptor& range) {
  if (range.has_merge()) return "another merge of it is under way";
  if (range.has_frozen_by()) return "it is frozen for another merge";
  if (ToConfiguration(range).IsJoint()) return "its members are being changed";
  return "";
}

// A dropped range is empty, whatever the engine still holds of it.
uint64_t BytesOf(const RangeDescriptor& range, const RangeLoad& load) {
  return range.dropped() ? 0 : load.size_bytes();
}

// The limit keeps a merged range from being split again, which a keyspace never is [E-17].
std::string TooLarge(const RangeDescriptor& left, uint64_t left_bytes, uint64_t right_bytes,
                     uint64_t limit) {
  const uint64_t both = left_bytes + right_bytes;
  if (both == 0 || both < limit || kv::IsNeverSplit(left.collection_type())) return "";
  const bool alone = left_bytes >= limit;
  return absl::StrCat(alone ? "the left range holds " : "together they hold ",
                      api::SizeText(alone ? left_bytes : both), ", ranges are merged below ",
                      api::SizeText(limit));
}

std::string TooManySeries(const RangeDescriptor& range, const char* which, const RangeLoad& load,
                          uint64_t limit) {
  if (range.dropped() || load.series() <= limit) return "";
  return absl::StrCat("the ", which, " range holds ", load.series(),
                      " series, ranges are merged up to ", limit);
}

std::string TooYoung(const RangeReview& left, consensus::Duration age_min) {
  const consensus::Duration age = std::chrono::seconds(left.load.age_seconds());
  if (left.descriptor.dropped() || age >= age_min) return "";
  return absl::StrCat("the left range is ", FormatTime(age), " old, ranges are merged from ",
                      FormatTime(age_min), " on");
}

std::string TooBrieflyMeasured(const RangeDescriptor& range, const char* which,
                               const RangeLoad& load, consensus::Duration observed_min) {
  const consensus::Duration observed = std::chrono::seconds(load.observed_seconds());
  if (range.dropped() || observed >= observed_min) return "";
  return absl::StrCat("the leader of the ", which, " range has measured its load for ",
                      FormatTime(observed), ", it is believed from ", FormatTime(observed_min),
                      " on");
}

// What a range had to do at most in the last five minutes. Not less than it has now: a range that
// was split just now has not been measured for as long as a peak is the mean of.
LoadPeaks PeaksOf(const RangeLoad& load) {
  LoadPeaks peaks;
  peaks.requests =
      std::max(load.peak_requests_per_second(), load.reads_per_second() + load.writes_per_second());
  peaks.read_bytes = std::max(load.peak_read_bytes_per_second(), load.read_bytes_per_second());
  peaks.written_bytes =
      std::max(load.peak_written_bytes_per_second(), load.written_bytes_per_second());
  peaks.cpu_cores = std::max(load.peak_cpu_cores(), load.cpu_cores());
  return peaks;
}

LoadPeaks PeaksOfBoth(const RangeLoad& left, const RangeLoad& right) {
  const LoadPeaks a = PeaksOf(left);
  const LoadPeaks b = PeaksOf(right);
  return {a.requests + b.requests, a.read_bytes + b.read_bytes, a.written_bytes + b.written_bytes,
          a.cpu_cores + b.cpu_cores};
}

std::string TooBusy(const LoadPeaks& both, const SplitThresholds& thresholds,
                    const MergeRules& rules) {
  const double part = static_cast<double>(rules.load_percent) / 100;
  const double requests_max = part * static_cast<double>(thresholds.requests_per_second());
  if (requests_max > 0 && both.requests >= requests_max) {
    return absl::StrCat("together they had up to ", FormatCount(both.requests),
                        " requests/s in five minutes, ranges are merged below ",
                        FormatCount(requests_max), "/s");
  }
  const double cores_max = part * static_cast<double>(thresholds.cpu_millicores()) / 1000;
  if (cores_max > 0 && both.cpu_cores >= cores_max) {
    return absl::StrCat("together they took up to ", FormatCores(both.cpu_cores),
                        " cores in five minutes, ranges are merged below ", FormatCores(cores_max));
  }
  const double read_max = part * static_cast<double>(thresholds.read_bytes_per_second());
  if (read_max > 0 && both.read_bytes >= read_max) {
    return absl::StrCat("together they returned up to ", api::SizeText(both.read_bytes),
                        "/s in five minutes, ranges are merged below ", api::SizeText(read_max),
                        "/s");
  }
  const double written_max = part * static_cast<double>(thresholds.written_bytes_per_second());
  if (written_max > 0 && both.written_bytes >= written_max) {
    return absl::StrCat("together they were written up to ", api::SizeText(both.written_bytes),
                        "/s in five minutes, ranges are merged below ", api::SizeText(written_max),
                        "/s");
  }
  return "";
}

bool IsIdle(const LoadPeaks& both, const MergeRules& rules) {
  return both.requests < rules.idle_requests_per_second && both.cpu_cores < rules.idle_cores;
}

// Peaks alone would not do, because the store may have had another, higher load minutes ago.
bool IsSmallPart(const RangeLoad& both, const LedLoad& store) {
  const auto is_small = [](double part, double all) { return part <= kStrainedShareMax * all; };
  return is_small(both.reads_per_second() + both.writes_per_second(), store.requests_per_second) &&
         is_small(both.cpu_cores(), store.cpu_cores) &&
         is_small(both.peak_requests_per_second(),
                  std::max(store.peak_requests_per_second, store.requests_per_second)) &&
         is_small(both.peak_cpu_cores(), std::max(store.peak_cpu_cores, store.cpu_cores));
}

// The left range's leader will lead the merged range.
std::string TooMuchForOneStore(const RangeLoad& both, const LedLoad& store, double right_share,
                               const MergeRules& rules, const MergeContext& context) {
  if (IsIdle(PeaksOf(both), rules) || IsSmallPart(both, store)) return "";
  if (context.left_store == nullptr || context.right_store == nullptr) {
    return "they had load in the last five minutes, and a leader has not reported its room";
  }
  const double moved = context.left_store == context.right_store ? 0 : right_share;
  const double saturation =
      Saturation(WithShareOf(*context.left_store, *context.right_store, moved));
  if (saturation < kSaturationAtEase) return "";
  return absl::StrCat("with both, the store would have been at ", FormatShare(saturation),
                      " of its limit in the last minute, ranges are merged below ",
                      FormatShare(kSaturationAtEase),
                      ", or if they have under a sixth of its load");
}

// Only writes gain from sharing a range. The limit on the sizes keeps a large range from
// being copied again for each small neighbour on its left.
std::string NotWorthCopying(const RangeLoad& left, const RangeLoad& right) {
  const std::string start =
      absl::StrCat("different stores hold the ranges, and the ", api::SizeText(right.size_bytes()),
                   " of the right one are copied only ");
  if (std::min(left.writes_per_second(), right.writes_per_second()) < kAlignedWritesPerSecondMin) {
    return start + "while both are written";
  }
  if (left.size_bytes() < right.size_bytes() / 2) return start + "to a range of half that or more";
  return "";
}

// Decides about a merge that nothing but the stores may stand against.
MergeVerdict JudgeStores(const RangeReview& left, const RangeDescriptor& right,
                         const RangeLoad& right_load, uint64_t large_bytes,
                         const MergeContext& context, std::string reason) {
  if (StoresObstacle(left.descriptor, right).empty()) return {.merge = true, .reason = reason};
  const bool large = BytesOf(right, right_load) >= large_bytes;
  if (large && !context.aligning) {
    std::string costly = NotWorthCopying(left.load, right_load);
    if (!costly.empty()) return {.reason = std::move(costly), .lasts = true};
  }
  return {.align = true, .reason = std::move(reason), .copies_much = large};
}

}  // namespace

std::string MergeObstacle(const RangeDescriptor& left, const RangeDescriptor& right) {
  if (left.range_id() == kMetaRangeId || right.range_id() == kMetaRangeId) {
    return "the meta range is never merged";
  }
  if (left.end_key() != right.start_key() || left.end_key().empty()) {
    return absl::StrCat("range ", right.range_id(), " is not the right neighbour");
  }
  if (IsVacantEnd(right)) return "the right range is kept for the next collection";
  // A dropped range is empty and takes part in the order of the keyspace only.
  if (left.collection_id() != right.collection_id() && !right.dropped()) {
    return "the ranges belong to two collections";
  }
  if (left.dropped() && !right.dropped()) return "the left range is of a dropped collection";
  if (!right.dropped() && (left.lost_at() != 0 || right.lost_at() != 0))
    return "one of the ranges has lost its data";
  // Whoever drops them has emptied the right one, and need not come back to it.
  if (left.collection_id() == right.collection_id() && right.dropped() && !left.dropped()) {
    return "the collection is being dropped, and the left range is still to be emptied";
  }
  if (const std::string busy = Busy(left); !busy.empty()) {
    return absl::StrCat("the left range cannot be merged now: ", busy);
  }
  if (const std::string busy = Busy(right); !busy.empty()) {
    return absl::StrCat("the right range cannot be merged now: ", busy);
  }
  return "";
}

std::string StoresObstacle(const RangeDescriptor& left, const RangeDescriptor& right) {
  if (MembersOf(left) == MembersOf(right)) return "";
  return "different stores hold the ranges: their replicas have to be moved first";
}

MergeVerdict DecideMerge(const RangeReview& left, const RangeDescriptor& right,
                         const RangeLoad& right_load, const SplitThresholds& thresholds,
                         const MergeRules& rules, const MergeContext& context) {
  const auto refuse = [](std::string reason) {
    return MergeVerdict{false, false, std::move(reason)};
  };
  if (std::string obstacle = MergeObstacle(left.descriptor, right); !obstacle.empty()) {
    return refuse(std::move(obstacle));
  }
  const auto or_in_force = [&thresholds](uint64_t bytes) {
    return bytes != 0 ? bytes : thresholds.size_bytes();
  };
  const uint64_t size_limit =
      PercentOf(or_in_force(left.merged_threshold_bytes),
                context.split_for_relief ? kReliefSizePercent : kMergedSizePercent);
  std::string large = TooLarge(left.descriptor, BytesOf(left.descriptor, left.load),
                               BytesOf(right, right_load), size_limit);
  const uint64_t series_limit = PercentOf(
      rules.split_series, context.split_for_relief ? kReliefSizePercent / 2 : kSeriesPercent);
  const struct {
    const RangeDescriptor& range;
    const RangeLoad& load;
    const char* which;
  } sides[] = {{left.descriptor, left.load, "left"}, {right, right_load, "right"}};
  for (const auto& side : sides) {
    if (large.empty()) large = TooManySeries(side.range, side.which, side.load, series_limit);
  }
  if (!large.empty()) return {.reason = std::move(large), .lasts = true};
  const LoadPeaks peaks = PeaksOfBoth(left.load, right_load);
  std::string busy = TooBusy(peaks, thresholds, rules);
  if (busy.empty() && thresholds.cpu_millicores() == 0) {
    busy = TooMuchForOneStore(LoadOfBoth(left, right, right_load), left.store_load,
                              right_load.store_share(), rules, context);
  }
  if (!busy.empty()) return refuse(std::move(busy));
  std::string early =
      TooYoung(left, context.split_for_relief ? rules.relief_age_min : rules.age_min);
  consensus::Duration observed_min = rules.observed_min;
  if (context.split_for_relief) observed_min = std::min(observed_min, rules.relief_age_min);
  if (IsIdle(peaks, rules)) observed_min = std::min(observed_min, rules.idle_observed_min);
  for (const auto& side : sides) {
    if (early.empty()) early = TooBrieflyMeasured(side.range, side.which, side.load, observed_min);
  }
  if (!early.empty()) return refuse(std::move(early));
  std::string reason = absl::StrCat(
      "the ranges hold ", api::SizeText(left.load.size_bytes()), " and ",
      api::SizeText(right_load.size_bytes()), ", together below ", api::SizeText(size_limit),
      ", and had at most ", FormatCount(peaks.requests), " requests/s recently");
  if (kv::IsNeverSplit(left.descriptor.collection_type())) {
    reason = "the right range was dropped, and the left one is never split for its size";
  }
  if (context.split_for_relief) reason += "; their split relieves no store any more";
  return JudgeStores(left, right, right_load,
                     PercentOf(or_in_force(left.base_threshold_bytes), kLargeSizePercent), context,
                     std::move(reason));
}

RangeLoad LoadOfBoth(const RangeReview& left, const RangeDescriptor& right,
                     const RangeLoad& right_load) {
  const RangeLoad& a = left.load;
  const RangeLoad& b = right_load;
  RangeLoad both;
  both.set_range_id(left.descriptor.range_id());
  const RangeLoad& other = right.dropped() ? a : b;
  both.set_age_seconds(std::min(a.age_seconds(), other.age_seconds()));
  both.set_observed_seconds(std::min(a.observed_seconds(), other.observed_seconds()));
  both.set_reads_per_second(a.reads_per_second() + b.reads_per_second());
  both.set_writes_per_second(a.writes_per_second() + b.writes_per_second());
  both.set_read_bytes_per_second(a.read_bytes_per_second() + b.read_bytes_per_second());
  both.set_written_bytes_per_second(a.written_bytes_per_second() + b.written_bytes_per_second());
  both.set_cpu_cores(a.cpu_cores() + b.cpu_cores());
  const LoadPeaks peaks = PeaksOfBoth(a, b);
  both.set_peak_requests_per_second(peaks.requests);
  both.set_peak_read_bytes_per_second(peaks.read_bytes);
  both.set_peak_written_bytes_per_second(peaks.written_bytes);
  both.set_peak_cpu_cores(peaks.cpu_cores);
  return both;
}

}  // namespace rasputin::range
