// Takes the ranges that this store leads back from the future, if an operator has asked for that
// [T-60].
//
// It proposes one rewind at a time, because each reads a whole range, and only while the store's
// time is confirmed. A range that refuses is asked again in the next round. It is not thread-safe.

#ifndef RASPUTIN_RANGE_GARBAGE_REWINDER_H_
#define RASPUTIN_RANGE_GARBAGE_REWINDER_H_

#include "range/state/replica_table.h"
#include "range/turn/request_intake.h"
#include "range/types/request.h"

namespace rasputin::range {

class Rewinder final : private Completion {
 public:
  // Without `enabled` it does nothing.
  Rewinder(bool enabled, ReplicaTable* replicas, RequestIntake* intake)
      : enabled_(enabled), replicas_(replicas), intake_(intake) {}

  // Call it in each turn, unless the engine lags behind the replicas.
  void Run(const ClockReading& now);
  consensus::Instant NextDeadline() const {
    return enabled_ && !waits_ ? due_ : consensus::Instant::max();
  }

 private:
  void Done(Response /*response*/) override { waits_ = false; }

  const bool enabled_;
  ReplicaTable* const replicas_;
  RequestIntake* const intake_;
  bool waits_ = false;  // A command is under way, and points to this object.
  RangeId last_;        // This round has come so far.
  consensus::Instant due_ = consensus::Instant::min();
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_GARBAGE_REWINDER_H_
