// A set of keys, kept as sorted intervals that neither overlap nor touch.
//
// A set never changes after its construction, so any thread may read it.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_KEY_SET_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_KEY_SET_H_

#include <optional>
#include <vector>

#include "absl/strings/string_view.h"

namespace rasputin::server {

// All keys from `start` up to, but without, `end`. An empty `end` stands for no bound.
struct KeyInterval {
  bool empty() const { return !end.empty() && end <= start; }
  bool EndsAbove(absl::string_view key) const { return end.empty() || key < end; }

  absl::string_view start;
  absl::string_view end;
};

class KeySet {
 public:
  KeySet() = default;
  // The bytes of the bounds must outlive the set.
  explicit KeySet(std::vector<KeyInterval> intervals);

  const std::vector<KeyInterval>& intervals() const { return intervals_; }
  // Returns the interval that holds the key, or null.
  const KeyInterval* Find(absl::string_view key) const;
  // Returns the least interval that holds all keys of the set within `bounds`, if there are any.
  std::optional<KeyInterval> Hull(KeyInterval bounds) const;

 private:
  std::vector<KeyInterval>::const_iterator FirstEndingAbove(absl::string_view key) const;

  std::vector<KeyInterval> intervals_;
};

// Returns the higher of two ends of intervals.
inline absl::string_view HigherEnd(absl::string_view a, absl::string_view b) {
  return a.empty() || (!b.empty() && a > b) ? a : b;
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_KEY_SET_H_
