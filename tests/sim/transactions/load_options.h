// What the clients and the operator of a run with transactions do.
//
// These are plain values. Each seed draws them, and a hunt may change them
// (SimulationOptions::focus).

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_LOAD_OPTIONS_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_LOAD_OPTIONS_H_

#include "tests/sim/scheduler.h"

namespace rasputin::sim::transactions {

// How often clients choose each action, relative to the others.
struct Mix {
  int payments = 0;   // Move money between two accounts.
  int appends = 0;    // Append to two lists.
  int skews = 0;      // Leave a duty if the other one has not left, which invites write skew.
  int tokens = 0;     // Delete one key and create another, or read both.
  int intervals = 0;  // Scan, and write if the interval is still the same.
  int mixes = 0;      // Commit any comparisons and operations, also with `otherwise`.
  int receipts = 0;   // Commit without a request id, or into a collection that is being dropped.
  int sums = 0;       // Read several keys in a transaction.
  int writes = 0;     // Set, compare-and-set or delete one key.
  int gets = 0;
  int snapshots = 0;
  int old_reads = 0;  // Read at an earlier version, or with bounded staleness.
  int watches = 0;
  int leases = 0;
  int runs = 0;    // Run an interactive transaction.
  int rushes = 0;  // Send many commits to one node at once.
};

struct LoadOptions {
  Mix mix;
  int groups = 3;  // Each group has one key of each kind, and begins in a range of its own.
  // Clients come in bursts, so that few operations give many conflicts.
  int clients = 3;
  int actions = 3;  // This many follow each other for each client of a burst.
  RealTime burst_interval_mean = 250 * kMillisecond;
  int subscribers = 1;
  bool named = false;  // Two more subscribers take one name from each other. It needs `retention`.
  double repeated = 0.2;  // This share of the writes goes to two nodes.
  double expiring = 0.3;  // This share of the sets of free keys has a time to live.
  RealTime ttl_mean = 30 * kMillisecond;
  RealTime pause_mean = kMillisecond;  // A transaction's function takes so long for each step.
  bool events = false;                 // The commits of rushes also append to a log.
  RealTime clock_offset_max = 0;       // No wall clock is further from the true time.
  RealTime clock_step_interval_mean = 300 * kMillisecond;
  double aimed = 0;      // This share of the prepares is followed by a blow to their coordinator.
  double held_back = 0;  // This share of the new requests between nodes comes late.
  RealTime held_back_mean = 100 * kMillisecond;
  bool retention = false;   // The operator keeps changing the retention.
  bool ends_holds = false;  // The operator keeps ending all holds.
  bool real_time_order = false;
  bool upgrade = false;        // The operator finishes an upgrade under the faults.
  bool drop = false;           // A second collection takes part in commits, and is dropped.
  bool await_garbage = false;  // The run lasts until all history is deleted.
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_LOAD_OPTIONS_H_
