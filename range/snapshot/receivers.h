// Follows each member that receives a snapshot until it has caught up, and decides how fast
// its range may be written meanwhile.
//
// It only measures. LogTruncator keeps the log, and CopyGate slows the writers. The class is not
// thread-safe.

#ifndef RASPUTIN_RANGE_SNAPSHOT_RECEIVERS_H_
#define RASPUTIN_RANGE_SNAPSHOT_RECEIVERS_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "consensus/core/core.h"
#include "consensus/log/shared_log.h"
#include "range/replica/replica.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/types/request.h"
#include "range/types/store_summary.h"

namespace rasputin::range {

// An amount of log. Its bytes take disk, and its entries take memory.
struct LogAmount {
  uint64_t bytes = 0;
  uint64_t entries = 0;

  // Returns the higher of the two ratios.
  double ShareOf(const LogAmount& whole) const;
};

struct WriteLimit {
  StoreId receiver;
  double bytes_per_second = 0;
};

class Receivers {
 public:
  // Each receiver's rate is measured over at least this time.
  static constexpr consensus::Duration kInterval = std::chrono::milliseconds(500);
  // Returns how much log every voter of the range keeps for a receiver.
  using WindowBytes = absl::FunctionRef<uint64_t(const Replica&)>;

  // Arguments passed by pointer must outlive the object.
  Receivers(const StoreOptions* options, const consensus::log::SharedLog* log,
            const ReplicaTable* replicas)
      : options_(options), log_(log), replicas_(replicas) {}

  // The member has accepted a snapshot of `position`, of which it has taken `bytes`.
  void OnCopying(consensus::Instant now, RangeId range, ReplicaId member, consensus::Index position,
                 uint64_t bytes);
  void OnCopyEnded(consensus::Instant now, RangeId range, ReplicaId member, bool installed);
  // Follows the learners that lag, whose snapshots an earlier leader may have sent.
  void AdoptLearners(const ClockReading& now, const Replica& replica);
  void Forget(RangeId range);
  // Measures the receivers, forgets those that have caught up or stand still, and sets the limits.
  // `budget` is the log that the store keeps for all its ranges.
  void Review(const ClockReading& now, const LogAmount& budget, WindowBytes window_bytes);

  bool empty() const { return receivers_.empty(); }
  // Returns the receivers that have taken something within the timeout of a transfer.
  std::vector<CopyReport::Copy> ListAdvancing(consensus::Instant now) const;
  // Returns the index after which the range's receivers need all entries, if it has any receiver.
  std::optional<consensus::Index> NeededAfter(RangeId range) const;
  // Returns null if the range may be written at any rate. The next change invalidates the pointer.
  const WriteLimit* LimitOf(RangeId range) const {
    const auto found = limits_.find(range);
    return found == limits_.end() ? nullptr : &found->second;
  }

 private:
  struct Receiver {
    consensus::Index position;  // It has everything up to here, or will have with its snapshot.
    bool is_copying = false;
    uint64_t copied_bytes = 0;
    consensus::Instant moved_at;
    bool has_moved = false;
    // The interval that is being measured began in this state.
    consensus::Instant measured_at;
    consensus::Index measured_last;
    uint64_t measured_copied_bytes = 0;
    bool was_replaying = false;
    double bytes_per_second = 0;  // It has taken this much in the last interval.
    bool is_losing = false;       // This stays set until it has caught up.
  };

  Receiver NewReceiver(consensus::Instant now, RangeId range, consensus::Index position) const;
  // Ends the receiver's interval. Returns false if it need not be followed any longer. `progress`
  // is empty unless this store leads.
  bool Measure(consensus::Instant now, const Replica& replica,
               const std::optional<consensus::MemberProgress>& progress, WindowBytes window_bytes,
               Receiver* receiver) const;
  void SetLimits(const ClockReading& now, const LogAmount& budget);
  LogAmount LagOf(RangeId range, consensus::Index position) const;

  const StoreOptions* const options_;
  const consensus::log::SharedLog* const log_;
  const ReplicaTable* const replicas_;

  std::map<std::pair<RangeId, ReplicaId>, Receiver> receivers_;
  std::map<RangeId, WriteLimit> limits_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_RECEIVERS_H_
