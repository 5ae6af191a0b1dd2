// Adds up the explicit and the exponential buckets of senders, in bounded numbers.
//
// A bucket may grow, but it never loses a value that it could hold. The functions are pure.

#ifndef RASPUTIN_API_TIMESERIES_SENDER_BUCKETS_H_
#define RASPUTIN_API_TIMESERIES_SENDER_BUCKETS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "api/timeseries/cell_parts.h"

namespace rasputin::api {

// Orders spans by their low ends, and then by their high ends.
inline bool Precedes(const Span& a, const Span& b) {
  return a.low < b.low || (a.low == b.low && a.high < b.high);
}

// Adds spans to an ordered list. It is fastest if they come in order and the list has their ends.
class SpanAdder {
 public:
  explicit SpanAdder(std::vector<Span>* sum) : sum_(sum), known_(sum->size()) {}

  void Add(const Span& span);
  // Orders the list again, and joins neighbours beyond kSpansMax.
  void Finish();

 private:
  std::vector<Span>* const sum_;
  const size_t known_;
  size_t next_ = 0;
};

// Returns a sender's buckets as a cell can keep them, or nullopt if they are impossible.
std::optional<ExponentialBuckets> CheckedExponential(const ExponentialBuckets& given);
// The sum gets the lower scale and the higher threshold of the two.
void AddExponential(ExponentialBuckets other, ExponentialBuckets* sum);
// Lowers the scale until there are at most kExponentialBucketsMax buckets, and until these are
// about as wide as this many joined buckets.
void LimitExponential(uint32_t buckets_joined, ExponentialBuckets* buckets);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TIMESERIES_SENDER_BUCKETS_H_
