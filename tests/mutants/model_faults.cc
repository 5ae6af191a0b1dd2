// The bounds within which the model finds each fault; see model_faults.h.

#include "tests/mutants/model_faults.h"

#include "consensus/model/models.h"

namespace rasputin::consensus::model {
namespace {

ModelOptions WithQuery(ModelOptions options) {
  options.bounds.queries = 1;
  return options;
}

// Limits each message to one command and the empty entries before it.
ModelOptions WithShortMessages(ModelOptions options) {
  options.replicas.append_bytes_max = 0;
  return options;
}

// A fault must show as a broken guarantee of the group, not as a broken invariant of one core.
ModelOptions GuaranteesOnly(ModelOptions options) {
  options.replicas.core_invariants = false;
  return options;
}

ModelOptions With(ModelOptions options, LeaseFault fault) {
  options.lease_fault = fault;
  options.replicas.core_invariants = false;
  return options;
}

}  // namespace

std::vector<NamedFault> FaultsFound() {
  const ModelOptions led = Base(Root::kLed, 2, 8);
  const ModelOptions two_candidates = WithTimeouts(Base(Root::kNothing, 1, 8), 2);
  const ModelOptions diverged = Base(Root::kDiverged, 3, 2);
  return {
      {"Mutant1AckForTheOldestPending",
       GuaranteesOnly(WithAbdications(Base(Root::kLed, 2, 5), 1, 2)), 1},
      {"Mutant2RefusalIsAnAck", GuaranteesOnly(WithAbdications(Base(Root::kOldEntry, 4, 3), 1)), 2},
      {"Mutant5RoleInsteadOfLease", GuaranteesOnly(WithLeases(Base(Root::kLed, 2, 4), 2, 0)), 5},
      {"Mutant7VoteNotDurable", GuaranteesOnly(WithCrashes(two_candidates, 1)), 7},
      {"Mutant10VoteIgnoresTheLastTerm",
       GuaranteesOnly(WithTimeouts(WithAbdications(diverged, 2), 2)), 10},
      {"Mutant11TwoVotesInATerm", GuaranteesOnly(two_candidates), 11},
      {"Mutant12LogMatchingUnchecked",
       GuaranteesOnly(WithAbdications(Base(Root::kDiverged, 3, 1), 1)), 12},
      {"Mutant13AppliedUnderTheLeadersCommit",
       GuaranteesOnly(WithShortMessages(WithAbdications(Base(Root::kOldEntry, 4, 4), 1))), 13},
      {"Mutant14GapsAccepted", GuaranteesOnly(WithAbdications(Base(Root::kLed, 2, 5), 1, 2)), 14},
      {"Mutant15EarlierTermByCounting",
       GuaranteesOnly(WithShortMessages(WithAbdications(Base(Root::kOldEntry, 4, 6), 1))), 15},
      {"Mutant19VoteBinds", GuaranteesOnly(Base(Root::kNothing, 1, 8)), 19},
      {"Mutant22ReleaseBeforeGivingUp", GuaranteesOnly(WithAbdications(led, 1)), 22},
      {"Mutant28ServesBeforeItsFirstEntry", GuaranteesOnly(WithAbdications(led, 1, 1)), 28},
      {"Mutant29AckBeforeSync",
       GuaranteesOnly(WithCrashes(WithAbdications(Base(Root::kLed, 2, 4), 1, 1), 1)), 29},
      {"Mutant49ReleasedTermBinds", GuaranteesOnly(WithLeases(WithAbdications(led, 1), 1, 1)), 49},
      {"Mutant50ReleasedWhileLeadingAHigherTerm",
       GuaranteesOnly(WithQuery(Base(Root::kStranded, 4, 8))), 50},
      {"Mutant51BindingAtAnotherEpoch", GuaranteesOnly(WithLeases(led, 2, 1)), 51},
      {"Lease4HolderOutlivesThePromise",
       With(WithLeases(led, 2, 0), LeaseFault::kHolderOutlivesPromise)},
      {"Lease21PromiseForgottenAtRestart",
       With(WithCrashes(led, 2), LeaseFault::kForgottenAtRestart)},
      {"Lease52ExpiredIsWithdrawn", With(WithLeases(led, 2, 1), LeaseFault::kExpiredIsWithdrawn)},
  };
}

}  // namespace rasputin::consensus::model
