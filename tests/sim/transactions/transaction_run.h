// One run of transactions, snapshots, change streams, expiry and client leases under faults.
//
// ../README.md says what is checked. A run is a function of its options.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_TRANSACTION_RUN_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_TRANSACTION_RUN_H_

#include "tests/sim/run.h"

namespace rasputin::sim::transactions {

Report RunTransactions(const SimulationOptions& options);

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_TRANSACTION_RUN_H_
