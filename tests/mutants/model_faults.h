// The faults that consensus/model finds, each with the exploration that finds it.
//
// The caller switches the mutant on. The functions have no state.

#ifndef RASPUTIN_TESTS_MUTANTS_MODEL_FAULTS_H_
#define RASPUTIN_TESTS_MUTANTS_MODEL_FAULTS_H_

#include <string>
#include <vector>

#include "consensus/model/explorer.h"

namespace rasputin::consensus::model {

struct NamedFault {
  std::string name;
  ModelOptions options;
  int mutant = 0;  // 0 if the fault is `options.lease_fault`, which the model itself simulates.
};

std::vector<NamedFault> FaultsFound();

}  // namespace rasputin::consensus::model

#endif  // RASPUTIN_TESTS_MUTANTS_MODEL_FAULTS_H_
