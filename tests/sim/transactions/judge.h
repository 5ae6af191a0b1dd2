// Decides whether a correct store could have given all answers of a journal.
//
// ../README.md explains the method. The function knows nothing of the cluster, and keeps no state.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_JUDGE_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_JUDGE_H_

#include <cstdint>
#include <string>

#include "tests/sim/transactions/journal.h"

namespace rasputin::sim::transactions {

struct Verdict {
  std::string guarantee;  // It is empty if nothing is wrong.
  std::string details;
  uint64_t facts = 0;  // These count what was checked.
  uint64_t changes = 0;
  uint64_t expiries_seen = 0;
};

// Writes of unknown fate that prove to be done are marked so in the journal.
Verdict Judge(Journal* journal);

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_JUDGE_H_
