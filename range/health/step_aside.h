// Hands the leaderships of a sick store to members that fare better.
//
// It needs neither the meta range nor the placement controller. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_HEALTH_STEP_ASIDE_H_
#define RASPUTIN_RANGE_HEALTH_STEP_ASIDE_H_

#include <cstdint>
#include <map>

#include "consensus/core/types.h"
#include "range/replica/replica.h"
#include "range/state/replica_table.h"

namespace rasputin::range {

class StepAside {
 public:
  // `replicas` must outlive the object.
  explicit StepAside(ReplicaTable* replicas) : replicas_(replicas) {}

  // `is_stalled` says that the engine has refused the last batch.
  void Run(const ClockReading& now, bool is_stalled);
  consensus::Instant NextDeadline() const;
  uint64_t begun_count() const { return begun_count_; }

 private:
  struct Backoff {
    consensus::Instant until = consensus::Instant::min();
    consensus::Duration pause{};
  };

  // Returns no id if no voter is both fitter and able to take over soon.
  consensus::ReplicaId ChooseSuccessor(const ClockReading& now, const Replica& leader) const;

  ReplicaTable* const replicas_;
  consensus::Instant due_{};
  // A range may come back, for example because only this store reaches a quorum.
  std::map<RangeId, Backoff> backoffs_;
  uint64_t begun_count_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_HEALTH_STEP_ASIDE_H_
