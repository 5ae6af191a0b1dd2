// Starts flushes of the engine, and truncates each range's log up to what the engine has flushed.
//
// It runs twice a second, after a turn's answers are given, and only while there is something to
// truncate. A run looks at a few ranges only, so runs follow each other quickly while a flush has
// left many to truncate. An upload brings runs and flushes forward, because a short log reuses its
// segments, while a growing one must first fill new ones with zeros. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_TURN_LOG_TRUNCATOR_H_
#define RASPUTIN_RANGE_TURN_LOG_TRUNCATOR_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/lease/lease_table.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/engine.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/replica/replica.h"
#include "range/snapshot/outgoing_snapshots.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class LogTruncator {
 public:
  // Arguments passed by pointer must outlive the object.
  LogTruncator(const StoreOptions* options, kv::Engine* engine, consensus::log::SharedLog* log,
               const consensus::lease::LeaseTable* leases, ReplicaTable* replicas,
               AbsorbedRanges* absorbed, const OutgoingSnapshots* outgoing,
               const ClockReading& now);
  LogTruncator(const LogTruncator&) = delete;
  LogTruncator& operator=(const LogTruncator&) = delete;

  // Notes that the replica's log may hold entries that can be truncated.
  void MarkDirty(Replica* replica) {
    if (replica->dirty) return;
    replica->dirty = true;
    dirty_.push_back(replica);
  }
  consensus::Instant NextDeadline() const {
    if (dirty_.empty() && !absorbed_->HasRetiredLogs()) return consensus::Instant::max();
    const bool grew = item_bytes() - item_bytes_at_run_ > options_->flush_bytes / 4;
    return grew ? consensus::Instant::min() : next_run_;
  }
  // Call this when NextDeadline() has come.
  absl::Status Run(const ClockReading& now);
  // Returns how much log any range may keep for a member that lags.
  uint64_t UsualLogBytes(const ClockReading& now, const RangeDescriptor& descriptor) const;
  bool IsLogTooLong() const;

 private:
  bool ShouldFlushForLog(const ClockReading& now) const;
  uint64_t item_bytes() const { return replicas_->context().item_bytes_applied; }
  // Returns true if nothing is left to do until more is applied or the slowest member advances.
  absl::StatusOr<bool> Truncate(const ClockReading& now, Replica* replica);
  // [E-17] Returns how much log the range may keep for a member that lags, if that is more than
  // `usual_bytes` and holds all entries in (after, up_to]. Returns 0 otherwise.
  uint64_t LongerLogBytes(const Replica& replica, consensus::Index after, consensus::Index up_to,
                          uint64_t usual_bytes) const;
  bool HasDeadMember(const ClockReading& now, const RangeDescriptor& descriptor) const;

  const StoreOptions* const options_;
  kv::Engine* const engine_;
  consensus::log::SharedLog* const log_;
  const consensus::lease::LeaseTable* const leases_;
  ReplicaTable* const replicas_;
  AbsorbedRanges* const absorbed_;
  const OutgoingSnapshots* const outgoing_;

  const consensus::Instant opened_at_;
  consensus::Instant next_run_;
  consensus::Instant next_flush_ = consensus::Instant::min();  // No flush is started before this.
  uint64_t cuts_ = 0;                                          // Counts the truncations.
  consensus::Instant next_small_flush_ = consensus::Instant::min();
  uint64_t log_bytes_at_flush_ = 0;
  uint64_t item_bytes_at_run_ = 0;
  uint64_t item_bytes_at_flush_ = 0;
  std::vector<Replica*> dirty_;
  std::map<RangeId, uint64_t> longer_logs_;  // It has the results of LongerLogBytes that are not 0.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_LOG_TRUNCATOR_H_
