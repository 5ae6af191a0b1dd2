// A focus makes one kind of situation frequent in the simulator's runs with transactions.
//
// It changes what the seed drew, and leaves the checks as they are. It keeps no state.

#ifndef RASPUTIN_TESTS_MUTANTS_FOCUSES_H_
#define RASPUTIN_TESTS_MUTANTS_FOCUSES_H_

#include <string>

#include "tests/sim/simulation.h"

namespace rasputin::mutants {

struct Focus {
  const char* name;
  void (*focus)(sim::ClusterOptions*, sim::transactions::LoadOptions*, sim::FaultPlan*);
};

// Returns null if no focus has this name.
const Focus* FindFocus(const std::string& name);

}  // namespace rasputin::mutants

#endif  // RASPUTIN_TESTS_MUTANTS_FOCUSES_H_
