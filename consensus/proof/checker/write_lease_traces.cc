// Prints random runs of real store leases as traces for the checker.
//
//   write_lease_traces [--first_seed=1] [--seeds=1] [--stores=3] [--operator_withdraws]
//
// A run gives one trace for each ordered pair of stores. What the model itself finds wrong goes to
// standard error and ends the run early. It does not change the exit code: the checker judges.

#include <cstdint>
#include <iostream>
#include <string>

#include "absl/flags/flag.h"
#include "absl/flags/parse.h"
#include "consensus/lease/testing/lease_model.h"

ABSL_FLAG(uint64_t, first_seed, 1, "The seed of the first run.");
ABSL_FLAG(uint64_t, seeds, 1, "The number of runs.");
ABSL_FLAG(int, stores, 3, "The number of stores, at least 2.");
ABSL_FLAG(bool, operator_withdraws, false,
          "An operator withdraws promises from dead stores [S-9]. The proof does not cover that, "
          "so the checker rejects such traces.");

int main(int argc, char** argv) {
  using rasputin::consensus::lease::LeaseModel;
  using rasputin::consensus::lease::LeaseModelOptions;
  if (absl::ParseCommandLine(argc, argv).size() != 1 || absl::GetFlag(FLAGS_stores) < 2) {
    std::cerr << "usage: write_lease_traces [--first_seed=N] [--seeds=N] [--stores=N, at least 2] "
                 "[--operator_withdraws]\n";
    return 2;
  }
  LeaseModelOptions options;
  options.stores = absl::GetFlag(FLAGS_stores);
  options.traces = &std::cout;
  if (absl::GetFlag(FLAGS_operator_withdraws)) {
    options.operator_action = LeaseModelOptions::Operator::kWithdrawsFromDead;
  }
  for (uint64_t run = 0; run < absl::GetFlag(FLAGS_seeds); ++run) {
    options.seed = absl::GetFlag(FLAGS_first_seed) + run;
    const std::string violation = LeaseModel(options).Run().violation;
    std::cout.flush();
    if (!violation.empty()) std::cerr << violation << '\n';
  }
  return std::cout.good() ? 0 : 1;
}
