// Counts the leader-only writes of a store, and finds out which of them were lost (see README.md).
//
// The ledger keeps the doubts and the totals in a file, which it writes only when they change. It
// does not decide which writes are leader-only (leader_only_window.h). It is not thread-safe.

#ifndef RASPUTIN_RANGE_ASYNC_LEADER_ONLY_LEDGER_H_
#define RASPUTIN_RANGE_ASYNC_LEADER_ONLY_LEDGER_H_

#include <cstdint>
#include <map>

#include "absl/status/status.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "range/types/ports.h"
#include "range/types/store_summary.h"

namespace rasputin::range {

// The leader-only writes of a leadership that ended before all of them were applied.
struct LeaderOnlyDoubt {
  consensus::Term term;
  // This many writes of the term may have been acknowledged by the leader alone.
  uint64_t promised = 0;
  uint64_t safe = 0;          // The first this many are known to be committed.
  uint64_t last_version = 0;  // None has a higher version.
};

// Notes in the range's rows that a leader-only command of this term is applied. Every replica calls
// it.
void RecordLeaderOnlyWrites(RangeId range, consensus::Term term, const kv::Command& command,
                            kv::IndexedBatch* batch);

class LeaderOnlyLedger {
 public:
  // See StoreOptions::async_window.
  struct Limits {
    consensus::Duration age{};
    uint64_t bytes = 0;
  };

  // All pointers must outlive the ledger. `rows` is the batch to which the store applies commands.
  LeaderOnlyLedger(StoreId store, Limits limits, const Ports* ports,
                   const consensus::log::SharedLog* log, const kv::IndexedBatch* rows)
      : store_(store), limits_(limits), ports_(ports), log_(log), rows_(rows) {}

  // Reads the file, and takes the doubts of the last process from the logs of these ranges. Call it
  // when the logs agree with the engine. DATA_LOSS means that the file is damaged.
  absl::Status Recover(const consensus::log::Recovered& recovered);
  // The next Run makes the doubt durable, and must come before the range's log is overwritten.
  void AddDoubt(RangeId range, const LeaderOnlyDoubt& doubt);
  // Ends the range's doubt, if it has one and its rows decide it.
  absl::Status Settle(RangeId range);
  // Settles doubts and writes the file, if that is due. An error stops the store.
  absl::Status Run(consensus::Instant now);
  consensus::Instant NextDeadline() const { return due_; }

  // From now on no write becomes a leader-only one.
  void BeginShutdown() { stopping_ = true; }
  // Returns whether the store has room for another leader-only command of the range [C-17].
  bool Admits(RangeId range, uint64_t bytes) const;
  const Limits& limits() const { return limits_; }
  // The windows keep `answered`, `waited` and `window_bytes`. Nobody keeps `window_since`.
  LeaderOnlyCounters& counters() { return counters_; }

 private:
  absl::Status Load();
  absl::Status Save();
  absl::Status RecoverRange(RangeId range);

  const StoreId store_;
  const Limits limits_;
  const Ports* const ports_;
  const consensus::log::SharedLog* const log_;
  const kv::IndexedBatch* const rows_;
  std::map<RangeId, LeaderOnlyDoubt> doubts_;
  LeaderOnlyCounters counters_;
  consensus::Instant due_ = consensus::Instant::max();
  bool saved_ = true;  // The file has the doubts and the totals.
  bool stopping_ = false;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_ASYNC_LEADER_ONLY_LEDGER_H_
