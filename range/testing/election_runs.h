// Situations of whole stores in which many more ranges need an election than may hold one at once.
//
// Each returns what was violated, or an empty string. Unit tests and mutants share them. They keep
// no state.

#ifndef RASPUTIN_RANGE_TESTING_ELECTION_RUNS_H_
#define RASPUTIN_RANGE_TESTING_ELECTION_RUNS_H_

#include <cstdint>
#include <string>

namespace rasputin::range {

// [H-29] One store of three starts long before the others. Its queue must not wake it, and all
// ranges must serve soon after the others have come.
std::string StartsAloneWithManyRanges(uint64_t seed);
// [H-30] A range loses its leader while both other members hold many ranges without a quorum.
std::string FailsOverBesideDeadRanges(uint64_t seed);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_ELECTION_RUNS_H_
