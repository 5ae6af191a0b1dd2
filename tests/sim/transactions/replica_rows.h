// Reads the locks, values and history that lie in a machine's engine.
//
// The functions decode rows, but share no logic with the product's readers. They also work on the
// engine of a dead process.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_REPLICA_ROWS_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_REPLICA_ROWS_H_

#include <cstddef>
#include <vector>

#include "rasputin/storage/v1/txn.pb.h"
#include "tests/sim/transactions/stage.h"

namespace rasputin::sim::transactions {

// Returns the locks and outcome rows within the bounds of `range`.
std::vector<storage::v1::TxnLock> LocksIn(const kv::Engine& engine,
                                          const range::RangeDescriptor& range);
// Counts the rows of a key space within the bounds of `range`.
size_t CountRows(const kv::Engine& engine, const range::RangeDescriptor& range, char space);

// Journals, for each replica of the node, the state at its horizon and all changes since. Together
// they are its state at every version of its window.
void JournalReplicas(int node, Stage* stage);

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_REPLICA_ROWS_H_
