// One try of an instrument against a mutant.
//
// A try is a function of its arguments. It may end the process by a CHECK. Not thread-safe.

#ifndef RASPUTIN_TESTS_MUTANTS_INSTRUMENTS_H_
#define RASPUTIN_TESTS_MUTANTS_INSTRUMENTS_H_

#include <cstdint>
#include <string>

#include "tests/mutants/list.h"

namespace rasputin::mutants {

// What was found with this seed; empty: nothing.
std::string Try(const Hunt& hunt, int mutant, uint64_t seed);

// Whether the instrument knows what it is to be run with.
bool Knows(const Hunt& hunt);

}  // namespace rasputin::mutants

#endif  // RASPUTIN_TESTS_MUTANTS_INSTRUMENTS_H_
