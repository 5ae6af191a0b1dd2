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
#include "range/snapshot/receivers.h"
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
               AbsorbedRanges* absorbed, OutgoingSnapshots* outgoing, const ClockReading& now);
  LogTruncator(const LogTruncator&) = delete;
  LogTruncator& operator=(const LogTruncator&) = delete;

  // Notes that the replica's log may hold entries that can be truncated.
  void MarkDirty(Replica* replica) {
    if (replica->dirty) return;
    replica->dirty = true;
    dirty_.push_back(replica);
  }
  consensus::Instant NextDeadline() const {
    // A long log stays under watch, because it must yield when the disk fills.
    const bool watches = kept_total_.bytes > options_->log_retain_bytes || !receivers_->empty();
    if (dirty_.empty() && !watches && !absorbed_->HasRetiredLogs())
      return consensus::Instant::max();
    const bool grew = item_bytes() - item_bytes_at_run_ > options_->flush_bytes / 4;
    return grew ? consensus::Instant::min() : next_run_;
  }
  // Call this when NextDeadline() has come.
  absl::Status Run(const ClockReading& now);
  bool IsLogTooLong() const;

 private:
  // Says for whom entries are kept. The lowest loses them first.
  enum class Claim : uint8_t { kLostMember, kMember, kReceiver };
  // The flushed entries that a range keeps.
  struct Kept {
    LogAmount amount;
    consensus::Index up_to;
    Claim claim = Claim::kMember;
    // Entries were cut that some member lacks. A new leader does not know how far an absent member
    // has come, so only a cut shows this.
    bool has_lost_member = false;
    bool was_long = false;
  };
  struct Absences {
    bool has_dead_member = false;
    bool has_live_learner = false;
  };

  bool ShouldFlushForLog(const ClockReading& now) const;
  uint64_t item_bytes() const { return replicas_->context().item_bytes_applied; }
  // Returns true if nothing is left to do until more is applied or the slowest member advances.
  absl::StatusOr<bool> Truncate(const ClockReading& now, Replica* replica);
  // Cuts the log up to `up_to`, except for what members lack and the range may keep.
  void CutAndKeep(const ClockReading& now, Replica* replica, consensus::Index up_to);
  // Removes the range from kept_, and returns what stood there.
  Kept TakeKept(RangeId range);
  // Returns how many of its newest flushed bytes the range keeps for members that lag.
  // `lacked_bytes` spares the engine a question if any answer would do.
  uint64_t WindowBytes(const Replica& replica, const Absences& absences, bool has_lost_member,
                       uint64_t lacked_bytes) const;
  Absences AbsencesOf(const ClockReading& now, const RangeDescriptor& descriptor) const;
  // Returns how much all ranges together may keep.
  LogAmount Budget() const;
  void CutToBudget(const LogAmount& budget);

  const StoreOptions* const options_;
  kv::Engine* const engine_;
  consensus::log::SharedLog* const log_;
  const consensus::lease::LeaseTable* const leases_;
  ReplicaTable* const replicas_;
  AbsorbedRanges* const absorbed_;
  Receivers* const receivers_;

  const consensus::Instant opened_at_;
  consensus::Instant next_run_;
  consensus::Instant next_flush_ = consensus::Instant::min();  // No flush is started before this.
  uint64_t cuts_ = 0;                                          // Counts the truncations.
  consensus::Instant next_small_flush_ = consensus::Instant::min();
  uint64_t log_bytes_at_flush_ = 0;
  uint64_t item_bytes_at_run_ = 0;
  uint64_t item_bytes_at_flush_ = 0;
  std::vector<Replica*> dirty_;
  std::map<RangeId, Kept> kept_;  // It has the ranges of which a member lacks flushed entries.
  LogAmount kept_total_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_LOG_TRUNCATOR_H_
