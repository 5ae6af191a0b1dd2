// See hot_keys.h.

#include "range/load/hot_keys.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <functional>
#include <numeric>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

// Nothing is named from fewer requests.
constexpr double kHotSamplesMin = 16;
// A key must have this share even if chance has added three standard errors to it.
constexpr double kNamedShareMin = 0.1;
constexpr double kStandardErrors = 3;
// It must also have most requests, or so many times those of the first key that cannot be named. So
// an even load over a few keys has no hot one.
constexpr double kMostShare = 0.5;
constexpr double kLeadFactor = 2;
// An epoch begins with the ranks that so many observations like the last one would give. If they
// stayed as they were, the keys of a heavy load would shut out those of a lighter one after it.
constexpr double kCarriedObservations = 64;

double SumOfEpochs(absl::Span<const float> sums) {
  return std::accumulate(sums.begin(), sums.end(), 0.0);
}

}  // namespace

void HotKeys::MoveTo(consensus::Instant now) {
  const int64_t epoch = now.time_since_epoch() / std::chrono::seconds(kEpochSeconds);
  if (epoch <= epoch_) return;
  const int64_t passed = std::min<int64_t>(epoch - epoch_, kEpochs);
  epoch_ = epoch;
  const auto age = [passed](Sums* sums) {
    std::copy_backward(sums->begin(), sums->end() - passed, sums->end());
    std::fill_n(sums->begin(), passed, 0.0F);
  };
  age(&weights_);
  age(&squares_);
  const double carried = kCarriedObservations * last_weight_ / std::max(1.0, SumOfEpochs(weights_));
  for (Counter& counter : counters_) {
    age(&counter.weights);
    age(&counter.written);
    counter.rank = static_cast<float>(carried * SumOfEpochs(counter.weights));
  }
  std::erase_if(counters_, [](const Counter& counter) { return counter.rank == 0; });
  if (counters_.empty()) counters_.shrink_to_fit();
}

HotKeys::Counter* HotKeys::CounterOf(const KeyUse& use) {
  const uint64_t hash = std::hash<std::string>()(use.key) + use.partition.value_or(0);
  for (Counter& counter : counters_) {
    if (counter.hash != hash) continue;
    if (counter.key.empty()) {
      const size_t cut = std::max(UserKey(use.key).size(), kKeyBytesMax) - kKeyBytesMax;
      counter.key = use.key.substr(0, use.key.size() - cut);
      counter.is_cut = cut > 0;
      counter.is_item = use.is_item;
      counter.partition = use.partition;
    }
    return &counter;
  }
  if (counters_.size() < kCounters) counters_.emplace_back();
  Counter& least =
      *std::min_element(counters_.begin(), counters_.end(),
                        [](const Counter& a, const Counter& b) { return a.rank < b.rank; });
  least.hash = hash;
  least.key.clear();
  least.weights = least.written = {};
  return &least;
}

void HotKeys::Observe(consensus::Instant now, float weight, absl::Span<const KeyUse> keys) {
  MoveTo(now);
  last_weight_ = weight;
  weights_[0] += weight;
  squares_[0] += weight * weight;
  for (const KeyUse& use : keys) {
    Counter* counter = CounterOf(use);
    counter->rank += weight;
    counter->weights[0] += weight;
    if (use.writes) counter->written[0] += weight;
  }
}

std::vector<type::v1::HotKey> HotKeys::Hottest(consensus::Instant now) {
  MoveTo(now);
  const double all = SumOfEpochs(weights_);
  if (all == 0) return {};
  // This is Kish's effective size of a sample with unequal weights.
  const double samples = all * all / SumOfEpochs(squares_);
  if (samples < kHotSamplesMin) return {};
  const auto share_of = [all](const Counter& counter) {
    return std::min(1.0, SumOfEpochs(counter.weights) / all);
  };
  std::stable_sort(counters_.begin(), counters_.end(),
                   [&](const Counter& a, const Counter& b) { return share_of(a) > share_of(b); });
  const double others = counters_.size() > kNamedMax ? share_of(counters_[kNamedMax]) : 0;
  const double needed = std::clamp(kLeadFactor * others, kNamedShareMin, kMostShare);
  std::vector<type::v1::HotKey> hottest;
  for (const Counter& counter : counters_) {
    const double share = share_of(counter);
    const double certain = share - kStandardErrors * std::sqrt(share * (1 - share) / samples);
    if (hottest.size() == kNamedMax || certain < needed || counter.key.empty()) break;
    type::v1::HotKey& hot = hottest.emplace_back();
    hot.set_key(counter.key);
    hot.set_is_cut(counter.is_cut);
    hot.set_share(share);
    hot.set_write_share(SumOfEpochs(counter.written) / SumOfEpochs(counter.weights));
    hot.set_is_item(counter.is_item);
    if (counter.partition.has_value()) hot.set_partition(*counter.partition);
  }
  return hottest;
}

}  // namespace rasputin::range
