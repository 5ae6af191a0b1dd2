// Finds the keys that stand out among the sampled requests to a range.
//
// It is the Space-Saving algorithm (Metwally, Agrawal and El Abbadi 2005) over a sliding window. A
// key's share counts only what it was seen to get, and it is named only if that cannot be chance.
// Not responsible for the key of a split (key_sampler.h). Deterministic; not thread-safe.

#ifndef RASPUTIN_RANGE_LOAD_HOT_KEYS_H_
#define RASPUTIN_RANGE_LOAD_HOT_KEYS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/types/span.h"
#include "consensus/core/types.h"
#include "rasputin/type/v1/load.pb.h"

namespace rasputin::range {

// A key that a request touches.
struct KeyUse {
  std::string key;  // A full key. For an item it has the name in place of the user's key.
  bool writes = false;
  bool is_item = false;
  std::optional<uint16_t> partition{};
};

class HotKeys {
 public:
  static constexpr size_t kNamedMax = 3;
  static constexpr size_t kCounters = 16;
  // A user's key is named with at most so many bytes. Longer ones are told apart all the same.
  static constexpr size_t kKeyBytesMax = 1024;

  // Counts a request that stands for `weight` requests. `keys` must differ, and may be empty.
  void Observe(consensus::Instant now, float weight, absl::Span<const KeyUse> keys);
  // Returns the hottest first. They have full keys and no collection, so they must pass the check
  // of permissions before a client gets them.
  std::vector<type::v1::HotKey> Hottest(consensus::Instant now);

 private:
  // The window has three epochs of 4 s, of which the newest is not over.
  static constexpr int64_t kEpochSeconds = 4;
  static constexpr size_t kEpochs = 3;
  using Sums = std::array<float, kEpochs>;

  struct Counter {
    uint64_t hash = 0;
    // It stays empty until the key comes again, so an even load over many keys copies few of them.
    std::string key;
    Sums weights{};
    Sums written{};
    // The lowest is replaced. It has the weight in this epoch, also that of earlier keys.
    float rank = 0;
    bool is_cut = false;
    bool is_item = false;
    std::optional<uint16_t> partition;
  };

  void MoveTo(consensus::Instant now);
  Counter* CounterOf(const KeyUse& use);

  std::vector<Counter> counters_;
  Sums weights_{};
  Sums squares_{};  // Of the weights of single requests.
  float last_weight_ = 1;
  int64_t epoch_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LOAD_HOT_KEYS_H_
