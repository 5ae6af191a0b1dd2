// Bounds of the explorations; see models.h.
//
// Each allows little of everything and a little more of what it is about: the states of all faults
// at once are too many for any bound that is worth having.

#include "consensus/model/models.h"

namespace rasputin::consensus::model {

ModelOptions Base(Root root, uint64_t terms_max, uint64_t rounds_max) {
  ModelOptions options;
  options.root = root;
  options.bounds.terms_max = terms_max;
  options.bounds.rounds_max = rounds_max;
  options.bounds.timeouts = 1;
  options.bounds.failures = 0;
  options.bounds.lease_ends = 0;
  options.bounds.withdrawals = 0;
  options.bounds.supports = 0;
  return options;
}

ModelOptions WithLeases(ModelOptions options, uint32_t ends, uint32_t supports) {
  options.bounds.lease_ends = options.bounds.withdrawals = ends;
  options.bounds.supports = supports;
  return options;
}

ModelOptions WithTimeouts(ModelOptions options, uint32_t timeouts) {
  options.bounds.timeouts = timeouts;
  return options;
}

ModelOptions WithAbdications(ModelOptions options, uint32_t abdications, uint32_t proposals) {
  options.bounds.abdications = abdications;
  options.bounds.proposals = proposals;
  return options;
}

ModelOptions WithCrashes(ModelOptions options, uint32_t crashes) {
  options.bounds.crashes = crashes;
  return options;
}

ModelOptions WithTransfer(ModelOptions options) {
  options.bounds.transfers = 1;
  return options;
}

std::vector<NamedModel> SuiteModels() {
  const ModelOptions led = Base(Root::kLed, 2, 2);
  ModelOptions challenged = WithAbdications(Base(Root::kStranded, 4, 2), 1);
  challenged.bounds.failures = 1;
  return {
      {"FromNothingToALease", WithLeases(Base(Root::kNothing, 1, 8), 1, kAnyNumber)},
      {"TwoCandidates", WithTimeouts(Base(Root::kNothing, 2, 1), 2)},
      {"LeaseInterrupted", WithLeases(Base(Root::kLed, 2, 8), 1, kAnyNumber)},
      {"LeaseLost", WithLeases(led, 2, 0)},
      {"Abdication", WithTimeouts(WithAbdications(led, 1), 2)},
      {"AbdicationWhileALeaseEnds", WithAbdications(WithLeases(led, 1, 0), 1)},
      {"AbdicationWithAProposal", WithAbdications(Base(Root::kLed, 2, 4), 1, 1)},
      {"Handover", WithTransfer(led)},
      {"Death", WithCrashes(WithLeases(Base(Root::kLed, 2, 3), 1, 1), 1)},
      {"OldEntry", WithAbdications(Base(Root::kOldEntry, 4, 2), 1)},
      {"StrandedTerm", WithTimeouts(WithLeases(Base(Root::kStranded, 3, 2), 1, 1), 0)},
      {"StrandedTermChallenged", challenged},
  };
}

}  // namespace rasputin::consensus::model
