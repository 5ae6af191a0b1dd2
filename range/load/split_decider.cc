// See split_decider.h.

#include "range/load/split_decider.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/amounts.h"
#include "api/text/hot_key_advice.h"
#include "kv/types/survey.h"
#include "range/load/figures.h"
#include "range/load/relief_cuts.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using type::v1::SplitThresholds;

// What is left behind at a tail must have this part of the size threshold, in hundredths. Otherwise
// splits would follow the tail as fast as they can.
constexpr uint64_t kTailSizePercent = 20;

// A range with less of its store's load is not split for relief, because moving it whole will do.
constexpr double kReliefShareMin = 0.35;
// From this share on, a hot interval is still cut out. The parts then have too much load to merge.
constexpr double kCutOutShareMin = 0.25;
// Nothing is said about a range with less of its store's load, which bounds the reasons per store.
constexpr double kReportedShareMin = 0.1;
// On a store that needs no relief, a range gets a reason only if it is so many times busy.
constexpr double kReportedBusyFactor = 5;
// Beside a key with more of the requests, too little is left to be worth moving.
constexpr double kReliefHotShareMax = 0.7;

std::string SizeCause(const SplitInput& input, const SplitThresholds& thresholds,
                      const SplitRules& rules) {
  if (input.size_bytes >= thresholds.size_bytes()) {
    return absl::StrCat("it holds ", api::SizeText(input.size_bytes), ", the threshold is ",
                        api::SizeText(thresholds.size_bytes()));
  }
  if (input.series <= rules.series) return "";
  return absl::StrCat("it holds ", input.series, " series, the threshold is ", rules.series);
}

// The first load threshold that is exceeded, in words; empty: none.
std::string LoadCause(const std::optional<LoadRates>& rates, const SplitThresholds& thresholds,
                      consensus::Duration sustained) {
  if (!rates.has_value()) return "";
  // Of most ranges nothing is to be said.
  const auto lasted = [sustained] {
    return absl::StrCat(" for ", FormatTime(sustained), ", the threshold is ");
  };
  const auto exceeds = [](double rate, uint64_t threshold) {
    return threshold != 0 && rate > static_cast<double>(threshold);
  };
  if (exceeds(rates->requests(), thresholds.requests_per_second())) {
    return absl::StrCat("it serves ", FormatCount(rates->requests()), " requests/s", lasted(),
                        FormatCount(static_cast<double>(thresholds.requests_per_second())), "/s");
  }
  if (exceeds(rates->cpu_cores * 1000, thresholds.cpu_millicores())) {
    return absl::StrCat("it takes ", FormatCores(rates->cpu_cores), " cores", lasted(),
                        FormatCores(static_cast<double>(thresholds.cpu_millicores()) / 1000));
  }
  if (exceeds(rates->read_bytes, thresholds.read_bytes_per_second())) {
    return absl::StrCat("it returns ", api::SizeText(rates->read_bytes), "/s", lasted(),
                        api::SizeText(thresholds.read_bytes_per_second()), "/s");
  }
  if (exceeds(rates->written_bytes, thresholds.written_bytes_per_second())) {
    return absl::StrCat("it is written ", api::SizeText(rates->written_bytes), "/s", lasted(),
                        api::SizeText(thresholds.written_bytes_per_second()), "/s");
  }
  return "";
}

// Why it cannot be split as it is now; empty: it can.
std::string Obstacle(const RangeDescriptor& range) {
  if (range.dropped()) return "its collection was dropped";
  if (range.has_merge()) return "a merge with its right neighbour is under way";
  if (range.has_frozen_by()) return "it is frozen for a merge with its left neighbour";
  if (ToConfiguration(range).IsJoint()) return "its members are being changed";
  return "";
}

// Where to split by load, or an empty key, and what to say about it.
struct Place {
  std::string key;
  std::string text;
  std::vector<std::string> further_keys{};
};

bool Legal(const RangeDescriptor& range, const std::string& key) {
  return ValidateSplit(range, key, range.collection_id()).ok();
}

// Returns the refusal for a range in which one key has most requests, or nullopt.
std::optional<Place> BlameHotKey(const SplitInput& input) {
  if (!input.hottest.has_value() || input.hottest->share() <= kHotShare) return std::nullopt;
  return Place{"",
               absl::StrCat(FormatShare(input.hottest->share()),
                            " of them are for one hot key, which no split divides and `rasputin "
                            "top` names; ",
                            api::HotKeyAdvice(*input.hottest))};
}

Place IsolateHotKey(const RangeDescriptor& range, const LoadDivision& division) {
  const std::string share = FormatShare(division.same);
  if (Legal(range, division.key)) {
    return {division.key,
            absl::StrCat(share,
                         " of the requests are for one key: what lies before it goes on "
                         "without it")};
  }
  const std::string behind = division.key + '\0';
  if (range.start_key() == division.key && Legal(range, behind)) {
    return {behind, absl::StrCat(share,
                                 " of the requests are for one key: what lies behind it goes on "
                                 "without it")};
  }
  return {"",
          "it is a hot key, alone in its range: no split spreads its load, spread its requests "
          "over more keys, or read it less often"};
}

// The hot key of a stream is its head, which cannot be alone in a range. A split before it would
// only cut off the records so far, again and again. So a split must leave other requests behind.
Place PartFromHotItem(const SplitInput& input, const LoadDivision& division) {
  std::string key = division.key;
  if (division.left < 1 - division.same - division.left) {
    key.clear();
    for (const KeySample& sample : *input.samples) {
      if (sample.key > division.key && (key.empty() || sample.key < key)) key = sample.key;
    }
  }
  const std::string hot = absl::StrCat(FormatShare(division.same),
                                       " of the requests are for one partition, object or series");
  if (division.same > kReliefHotShareMax || !Legal(*input.descriptor, key)) {
    return {"", absl::StrCat(
                    hot, ", which no split divides; spread them over more partitions or names")};
  }
  return {key, absl::StrCat(hot, ": most of the others go on without it")};
}

Place FollowTail(const RangeDescriptor& range, const LoadDivision& division, uint64_t size_bytes,
                 const SplitThresholds& thresholds) {
  const bool tail = division.kind == LoadDivision::Kind::kTail;
  const std::string moves =
      absl::StrCat(FormatShare(tail ? division.right : division.left), " of the requests move on ",
                   tail ? "beyond the highest keys" : "below the lowest keys");
  const uint64_t enough = thresholds.size_bytes() / 100 * kTailSizePercent +
                          thresholds.size_bytes() % 100 * kTailSizePercent / 100;
  if (size_bytes < enough) {
    return {"", absl::StrCat(moves, ": a split would follow them with ", api::SizeText(size_bytes),
                             " left behind, less than ", api::SizeText(enough),
                             "; keys that do not grow in order would spread them")};
  }
  if (!Legal(range, division.key)) {
    return {"", absl::StrCat(moves, ", and no key lies before them")};
  }
  return {division.key, absl::StrCat(moves,
                                     ": the range is split there; keys that do not grow in "
                                     "order would spread them")};
}

LoadDivision DivisionOf(const SplitInput& input) {
  return input.samples == nullptr ? LoadDivision() : DivideLoad(*input.samples);
}

Place PlaceBySamples(const SplitInput& input, const LoadDivision& division,
                     const SplitThresholds& thresholds) {
  const RangeDescriptor& range = *input.descriptor;
  switch (division.kind) {
    case LoadDivision::Kind::kUnknown:
      return {"", absl::StrCat("no sampled key has seen ", kObservationsMin, " requests yet")};
    case LoadDivision::Kind::kBalanced:
      if (!Legal(range, division.key)) return {"", "the key that divides the load is its first"};
      return {division.key,
              absl::StrCat(FormatShare(division.left), " of the requests lie left of the split, ",
                           FormatShare(division.right), " right of it, ",
                           FormatShare(division.across), " across")};
    case LoadDivision::Kind::kHotKey:
      return input.round == nullptr ? IsolateHotKey(range, division)
                                    : PartFromHotItem(input, division);
    case LoadDivision::Kind::kTail:
    case LoadDivision::Kind::kHead:
      return FollowTail(range, division, input.size_bytes, thresholds);
    case LoadDivision::Kind::kCrossed:
      return {"", absl::StrCat("scans cross the sampled keys, half of them with ",
                               FormatShare(division.across), " of the requests or more")};
    case LoadDivision::Kind::kUneven:
      return {"", absl::StrCat("no sampled key divides the load, the best leaves ",
                               FormatShare(division.left), " left and ",
                               FormatShare(division.right), " right")};
  }
  return {};
}

Place PlaceByLoad(const SplitInput& input, const LoadDivision& division,
                  const SplitThresholds& thresholds) {
  Place place = PlaceBySamples(input, division, thresholds);
  // The samples know no hot key that is long, or that transactions touch beside others.
  if (place.key.empty() && division.kind != LoadDivision::Kind::kHotKey) {
    return BlameHotKey(input).value_or(place);
  }
  if (place.key.empty() || input.round == nullptr) return place;
  place.key = input.round(place.key);
  if (Legal(*input.descriptor, place.key)) return place;
  return {"", "the key that divides the load would part rows that change together"};
}

// Returns what the range has to wait for, or "" if it can be split now.
std::string WhyNotNow(const SplitInput& input, const SplitRules& rules) {
  if (std::string obstacle = Obstacle(*input.descriptor); !obstacle.empty()) return obstacle;
  if (input.since_attempt.has_value() && *input.since_attempt < rules.pause) {
    return absl::StrCat("the last attempt was ", FormatTime(*input.since_attempt),
                        " ago, the next one comes after ", FormatTime(rules.pause));
  }
  if (!input.must_wait) return "";
  return "it waits: as many splits are under way on this store as may be at a time";
}

// A split relieves only if both halves keep a good part of the load.
Place PlaceForRelief(const SplitInput& input, const SplitThresholds& thresholds,
                     const SplitRules& rules) {
  using Kind = LoadDivision::Kind;
  const bool divides = input.store_share >= kReliefShareMin;
  if (!input.strain->relievable) {
    // The strain advises more machines, which one key cannot use.
    const Place strained = {"", input.strain->text};
    return divides && input.strain->near_limit ? BlameHotKey(input).value_or(strained) : strained;
  }
  const Place whole = {"", absl::StrCat("that is only ", FormatShare(input.store_share),
                                        " of its store's load, so it can be moved whole")};
  if (input.store_share < kCutOutShareMin) return whole;
  if (std::string wait = WhyNotNow(input, rules); !wait.empty()) return {"", std::move(wait)};
  // Both halves would inherit the learner, and could not be moved until it has been removed.
  const auto& replicas = input.descriptor->replicas();
  if (std::any_of(replicas.begin(), replicas.end(), IsLearner)) {
    return {"", "one of its replicas is being moved"};
  }
  const LoadDivision division = DivisionOf(input);
  if (division.kind == Kind::kBalanced) {
    const auto [keys, text] = FindReliefCuts(input, divides);
    if (!keys.empty()) return {keys.front(), text, {keys.begin() + 1, keys.end()}};
  }
  if (!divides) return whole;
  if (division.kind == Kind::kTail || division.kind == Kind::kHead) {
    return BlameHotKey(input).value_or(
        Place{"",
              "they move along the keys, so one half would get them all; keys that do not grow in "
              "order would spread them"});
  }
  if (division.kind == Kind::kHotKey && division.same > kReliefHotShareMax &&
      input.round == nullptr) {
    return BlameHotKey(input).value_or(
        Place{"", absl::StrCat(FormatShare(division.same),
                               " of them are for one hot key, which no split divides; spread them "
                               "over more keys")});
  }
  return PlaceByLoad(input, division, thresholds);
}

SplitVerdict DecideRelief(const SplitInput& input, const SplitThresholds& thresholds,
                          const SplitRules& rules) {
  if (thresholds.cpu_millicores() != 0 || input.strain == nullptr || input.strain->text.empty()) {
    return {};
  }
  if (!input.recent.has_value() || input.store_share < kReportedShareMin) return {};
  const double factor = input.strain->near_limit ? 1 : kReportedBusyFactor;
  if (input.recent->requests() < factor * rules.busy_requests_per_second &&
      input.recent->cpu_cores < factor * rules.busy_cores) {
    return {};
  }
  const Place place = PlaceForRelief(input, thresholds, rules);
  const bool split = !place.key.empty();
  return {split, place.key,
          absl::StrCat("it serves ", FormatCount(input.recent->requests()), " requests/s, ",
                       split ? input.strain->text + ": " : "but ", place.text),
          /*for_relief=*/true, place.further_keys};
}

}  // namespace

SplitVerdict DecideSplit(const SplitInput& input, const SplitThresholds& thresholds,
                         const SplitRules& rules) {
  const RangeDescriptor& range = *input.descriptor;
  if (range.range_id() == kMetaRangeId || kv::IsNeverSplit(range.collection_type())) return {};
  const std::string by_load = LoadCause(input.sustained, thresholds, rules.sustained);
  const std::string by_size = SizeCause(input, thresholds, rules);
  if (by_load.empty() && by_size.empty()) return DecideRelief(input, thresholds, rules);
  const std::string& cause = by_load.empty() ? by_size : by_load;
  const auto refuse = [&cause](const std::string& why) {
    return SplitVerdict{false, "", absl::StrCat(cause, ", but ", why)};
  };
  if (const std::string wait = WhyNotNow(input, rules); !wait.empty()) return refuse(wait);
  Place place;
  if (!by_load.empty()) {
    place = PlaceByLoad(input, DivisionOf(input), thresholds);
    if (!place.key.empty()) {
      return {true, std::move(place.key), absl::StrCat(cause, ": ", place.text)};
    }
  }
  if (by_size.empty()) return refuse(place.text);
  if (input.middle == nullptr) return {false, "", by_size};
  std::optional<std::string> middle = input.middle();
  if (!middle.has_value() || !Legal(range, *middle)) {
    return {false, "", absl::StrCat(by_size, ", but no key divides its data")};
  }
  return {true, *std::move(middle), absl::StrCat(by_size, ": split in the middle of its data")};
}

}  // namespace rasputin::range
