// Knows in bounded memory which keys have separated values, and how large those are in sum.
//
// It is exact while all keys fit. Then it keeps each value with a chance of its size divided by a
// *step*, and counts it as one step, so that sums stay unbiased. The key's hash decides, and the
// step doubles whenever memory runs out. Only one thread may use it, except for the sums.

#ifndef RASPUTIN_KV_BLOB_SIZE_SAMPLE_H_
#define RASPUTIN_KV_BLOB_SIZE_SAMPLE_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/strings/string_view.h"

namespace rasputin::kv {

class SizeSample {
 public:
  explicit SizeSample(uint64_t memory_bytes_max) : memory_bytes_max_(memory_bytes_max) {}

  // These return false only if no separated value was replaced or removed.
  bool Set(absl::string_view key, uint64_t size);
  bool Remove(absl::string_view key);
  bool RemoveSpan(absl::string_view begin, absl::string_view end);
  // Adds all values of a sample with the same limit of memory, also those that it has left out.
  void Absorb(const SizeSample& other);

  // An empty `end` is unbounded.
  uint64_t Sum(absl::string_view begin, absl::string_view end) const;
  uint64_t total() const { return total_; }

 private:
  using Sizes = absl::btree_map<std::string, uint64_t>;

  uint64_t WeightOf(uint64_t size) const { return std::max(size, step_); }
  // Decides whether the sample keeps the value. If not, it notes the key in `left_out_`.
  bool Draw(absl::string_view key, uint64_t size);
  Sizes::iterator Erase(Sizes::iterator at);
  void DoubleStep();
  void RaiseStep(uint64_t step);

  const uint64_t memory_bytes_max_;
  uint64_t memory_bytes_ = 0;
  absl::flat_hash_set<uint64_t> collections_;  // Keys of other collections need no search.
  std::vector<bool> left_out_;                 // It has a bit for the hash of each such key.
  std::atomic<uint64_t> total_{0};

  mutable std::mutex mutex_;  // Changing the fields below takes it, and so does Sum.
  Sizes sizes_;
  uint64_t step_ = 1;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_BLOB_SIZE_SAMPLE_H_
