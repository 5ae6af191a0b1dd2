// These focuses make one kind of situation frequent in the simulator's runs with collections.
//
// They change what the seed drew, and leave the checks as they are. They keep no state.

#ifndef RASPUTIN_TESTS_MUTANTS_COLLECTION_FOCUSES_H_
#define RASPUTIN_TESTS_MUTANTS_COLLECTION_FOCUSES_H_

#include <string>

#include "tests/sim/simulation.h"

namespace rasputin::mutants {

struct CollectionFocus {
  const char* name;
  void (*aim)(sim::ClusterOptions*, sim::collections::LoadOptions*, sim::FaultPlan*);
};

// Returns null if no focus has this name.
const CollectionFocus* FindCollectionFocus(const std::string& name);

}  // namespace rasputin::mutants

#endif  // RASPUTIN_TESTS_MUTANTS_COLLECTION_FOCUSES_H_
