// Random histories of a keyspace, told to the directory late, twice, in any order or never.
//
// Ranges split, merge and change. At least the newest descriptor of each range arrives. A reader
// builds its own copy of the directory from the feed of changes alone.

#ifndef RASPUTIN_RANGE_TESTING_DIRECTORY_RUNS_H_
#define RASPUTIN_RANGE_TESTING_DIRECTORY_RUNS_H_

#include <cstdint>
#include <string>

namespace rasputin::range {

// Runs one history and describes the first violation, or returns an empty string. Ranges must
// always be disjoint, the rows by id and by key must agree, and no live range may be reported as
// gone. At the end the directory and the reader must hold exactly the newest descriptors.
std::string RunDirectory(uint64_t seed);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_DIRECTORY_RUNS_H_
