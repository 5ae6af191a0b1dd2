// Chooses where a busy range is cut to relieve its store.
//
// Whether it is cut at all is decided in split_decider.h. The functions are pure.

#ifndef RASPUTIN_RANGE_LOAD_RELIEF_CUTS_H_
#define RASPUTIN_RANGE_LOAD_RELIEF_CUTS_H_

#include <string>
#include <vector>

#include "range/load/split_decider.h"

namespace rasputin::range {

struct ReliefCuts {
  std::vector<std::string> keys;  // They ascend, and each is legal.
  std::string text;               // Explains them in a clause.
};

// Returns the cuts that prepare the range for copies to stores with room. They take a hot interval
// out of a large range. With `divides`, they also part the load, once for each set of such stores.
// There are none if no copy would follow, or if one cut in the middle of the load does as well.
// `input` must have samples and a strain.
ReliefCuts FindReliefCuts(const SplitInput& input, bool divides);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LOAD_RELIEF_CUTS_H_
