// Whether a range should be split, and where.
//
// Pure: measurements and thresholds are arguments. Not responsible for measuring (load_book.h,
// LoadReviewer) nor for carrying anything out (the front end).

#ifndef RASPUTIN_RANGE_LOAD_SPLIT_DECIDER_H_
#define RASPUTIN_RANGE_LOAD_SPLIT_DECIDER_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "consensus/core/types.h"
#include "range/load/key_sampler.h"
#include "range/load/load_window.h"
#include "range/load/review.h"
#include "range/load/split_rules.h"

namespace rasputin::range {

struct SplitInput {
  const RangeDescriptor* descriptor = nullptr;
  uint64_t size_bytes = 0;
  uint64_t series = 0;                               // The number of its time series.
  std::optional<LoadRates> sustained;                // nullopt: not measured for long enough.
  const std::vector<KeySample>* samples = nullptr;   // Null: none.
  std::optional<consensus::Duration> since_attempt;  // nullopt: there was none.
  bool must_wait = false;                            // As many splits are under way as may be.
  const StoreStrain* strain = nullptr;               // Null: not known.
  std::optional<LoadRates> recent;                   // As `sustained`, for half of the time.
  double store_share = 0;                   // The part of the store's load that `recent` is.
  std::optional<type::v1::HotKey> hottest;  // It only explains why there is no split.
  // Asked where the range is to be split by its size: see MiddleKey. Empty: no key divides it.
  // Null: somebody only wants to know whether a threshold is exceeded.
  std::function<std::optional<std::string>()> middle;
  // Moves a full key to the nearest one that the collection's type allows [C-9]. It is null if
  // every key is allowed.
  std::function<std::string(const std::string&)> round;
  // Estimates the range's data before a full key. It may be null.
  std::function<uint64_t(const std::string&)> bytes_before;
};

// A quiet range has neither verdict nor reason, and nor has one that stays whole [E-17]. Any other
// is split beyond a threshold:
//
// - by load: where the samples say that it is divided (key_sampler.h). A hot key is isolated in two
//   steps, at the key and behind it; then it is only reported. Where requests follow a tail, the
//   range is split there if a fifth of the size threshold is left behind;
//   otherwise, as after such a split, another one would only follow the tail;
// - by size or by the number of time series, also where the load has no key that divides it: in
//   the middle of the data.
//
// Below all thresholds, a busy range is split for relief: if its store is relievable, it has too
// much of the store's load to be moved whole, and a key divides that load. Otherwise the reason
// says which of these is missing.
//
// `thresholds`: in force, the size included (split_rules.h).
SplitVerdict DecideSplit(const SplitInput& input, const type::v1::SplitThresholds& thresholds,
                         const SplitRules& rules);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LOAD_SPLIT_DECIDER_H_
