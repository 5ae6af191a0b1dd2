// Writes what real StoreLeases objects do as traces for the checker of the proof, one trace for
// each ordered pair of stores. consensus/proof/checker/store_leases.ml explains the lines.
//
// The writer sees only inputs, effects, disks and tables, and it judges nothing. The proof knows
// one correct clock for each store, so all instants are those of BOOTTIME. An operator's withdrawal
// [S-9] is written like any other, and the checker rejects it. Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_LEASE_TESTING_LEASE_TRACE_H_
#define RASPUTIN_CONSENSUS_LEASE_TESTING_LEASE_TRACE_H_

#include <functional>
#include <map>
#include <optional>
#include <ostream>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "consensus/lease/lease_table.h"
#include "consensus/lease/store_leases.h"

namespace rasputin::consensus::lease {

class LeaseTrace {
 public:
  // All `stores` are peers of each other and have the durations and the rate error of `options`.
  // `clock` reads a store's BOOTTIME, also while the store is down.
  LeaseTrace(const LeaseOptions& options, const std::vector<StoreId>& stores,
             std::function<Instant(StoreId)> clock);

  // A process of `store` starts, be it the first or a later one.
  void OnStart(StoreId store);
  // The receiver is given `message`. The next call of OnEffects must bring what came of it.
  void OnDelivery(const LeaseMessage& message);
  // `effects` were taken from `store`, as they must be after every input.
  void OnEffects(StoreId store, const LeaseEffects& effects);
  // `state` has reached the disk of `store`, whether or not its process will learn of it.
  void OnDurable(StoreId store, const PairState& state);
  // The groups of `store` go by `table` from now on.
  void OnTable(StoreId store, const LeaseTable& table);

  // Prints all traces. The name of each is `name` followed by its holder and its grantor.
  void Print(const std::string& name, std::ostream* out) const;

 private:
  // The trace of one pair, and the last values that its lines have told.
  struct Pair {
    StoreId holder, grantor;
    std::ostringstream lines;
    Instant holder_clock, grantor_clock;
    bool holder_starts = false;  // The epoch of the holder's new process is not known yet.
    Epoch epoch;
    Epoch lowest_in_memory{1}, lowest_on_disk{1}, lowest_in_table{1};
    Support support;
  };

  // Begins a line, after one for the time that has passed since the previous line.
  std::ostream& Line(Pair* pair);
  void TraceDelivery(const LeaseMessage& message, const LeaseEffects& effects);
  void TraceRecord(StoreId store, const PairState& state);

  const LeaseOptions options_;
  const std::function<Instant(StoreId)> clock_;
  std::map<std::pair<StoreId, StoreId>, Pair> pairs_;  // By holder and grantor.
  std::optional<LeaseMessage> delivered_;
};

}  // namespace rasputin::consensus::lease

#endif  // RASPUTIN_CONSENSUS_LEASE_TESTING_LEASE_TRACE_H_
