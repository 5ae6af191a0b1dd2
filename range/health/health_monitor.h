// Keeps the Health in the replicas' context up to date, and tells the observer of changes.
//
// It belongs to the loop side of the store, and is not thread-safe.

#ifndef RASPUTIN_RANGE_HEALTH_HEALTH_MONITOR_H_
#define RASPUTIN_RANGE_HEALTH_HEALTH_MONITOR_H_

#include "consensus/core/types.h"
#include "range/health/diagnosis.h"
#include "range/health/meters.h"
#include "range/health/vitals_exchange.h"
#include "range/replica/replica_context.h"
#include "range/types/siblings.h"

namespace rasputin::range {

class HealthMonitor {
 public:
  // Arguments passed by pointer must outlive the object. Unless it `steps_aside`, the store is
  // never sick.
  HealthMonitor(bool steps_aside, VitalsExchange* vitals, const Siblings* siblings,
                ReplicaContext* context)
      : steps_aside_(steps_aside),
        vitals_(vitals),
        siblings_(siblings),
        context_(context),
        diagnosis_(context->lease_duration, siblings) {}

  // `is_stalled` says that the engine has refused the last batch.
  void Run(consensus::Instant now, bool is_stalled);
  void OnTurnCpu(consensus::Duration cpu) { cpu_ += cpu; }
  // A link of this store carries a large message.
  void OnLinkFull(consensus::Instant now) { link_full_at_ = now; }
  // A store that is well sets no timer, because leases and writes cause turns often enough.
  consensus::Instant NextDeadline() const;

 private:
  const bool steps_aside_;
  VitalsExchange* const vitals_;
  const Siblings* const siblings_;
  ReplicaContext* const context_;
  Diagnosis diagnosis_;
  TotalsMeter reads_;
  consensus::Instant ran_at_{};
  consensus::Instant link_full_at_ = consensus::Instant::min();
  consensus::Duration cpu_{};  // The turns since then have taken this much.
  double cores_ = 0;
  bool has_written_ = false;  // Some turn since then has found the engine not stalled.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_HEALTH_HEALTH_MONITOR_H_
