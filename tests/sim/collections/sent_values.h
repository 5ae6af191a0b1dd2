// Knows which values senders have given to one metric, and judges the sums that readers find.
//
// Value i is 2^i, so the bits of a sum say which values count in it, and one that counts twice
// shows as another value or as a wrong count. Moments are numbers that the caller raises at each
// event. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_SENT_VALUES_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_SENT_VALUES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::sim::collections {

class SentValues {
 public:
  using Set = uint64_t;  // It has a bit for each value, so it is also their sum.
  // No cell has so many samples that it would thin them, and then miss a repeat.
  static constexpr size_t kValuesMax = 32;

  static std::vector<double> ValuesOf(Set set);

  bool full() const { return values_.size() == kValuesMax; }
  bool has_deletions() const { return !deletions_.empty(); }
  // Returns the set of the new value.
  Set Add(int host, uint64_t moment);
  void Acknowledge(Set set, uint64_t moment);
  // Returns a number for EndDeletion. A deletion that fails never ends.
  size_t BeginDeletion(int host, uint64_t moment);
  void EndDeletion(size_t deletion, uint64_t moment) { deletions_[deletion].ended = moment; }

  // These return a problem or "". The read of all hosts began at `asked`, and ends now.
  std::string CheckSet(Set found, uint64_t asked) const;
  // The point must have the median. Its count is that of the values, unless `is_counter`.
  std::string CheckPoint(const timeseries::v1::Point& point, bool is_counter, uint64_t asked) const;
  // Returns the sum of the last of these values at each host.
  Set TotalOf(Set found) const;

 private:
  static constexpr uint64_t kNever = ~uint64_t{0};

  struct Value {
    int host;
    uint64_t made;
    uint64_t acknowledged = kNever;
  };
  struct Deletion {
    int host;
    uint64_t begun;
    uint64_t ended = kNever;
  };

  std::vector<Value> values_;
  std::vector<Deletion> deletions_;
};

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_SENT_VALUES_H_
