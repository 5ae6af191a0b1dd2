// The explorations by name: what the suite runs, and the functions that build their bounds.
//
// Names and bounds only. Plain values.

#ifndef RASPUTIN_CONSENSUS_MODEL_MODELS_H_
#define RASPUTIN_CONSENSUS_MODEL_MODELS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/model/explorer.h"

namespace rasputin::consensus::model {

struct NamedModel {
  std::string name;
  ModelOptions options;
};

// Exhausted by the suite, in this order.
std::vector<NamedModel> SuiteModels();

// Returns bounds that allow one election timeout and no fault.
ModelOptions Base(Root root, uint64_t terms_max, uint64_t rounds_max);

// Each of these functions allows more events of one kind. WithLeases lets leases end and promises
// be withdrawn `ends` times, and lets support come back `supports` times.
ModelOptions WithLeases(ModelOptions options, uint32_t ends, uint32_t supports);
ModelOptions WithTimeouts(ModelOptions options, uint32_t timeouts);
ModelOptions WithAbdications(ModelOptions options, uint32_t abdications, uint32_t proposals = 0);
ModelOptions WithCrashes(ModelOptions options, uint32_t crashes);
ModelOptions WithTransfer(ModelOptions options);

}  // namespace rasputin::consensus::model

#endif  // RASPUTIN_CONSENSUS_MODEL_MODELS_H_
