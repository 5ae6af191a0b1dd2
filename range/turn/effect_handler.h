// Carries out what an applied split, merge or change of members means for the rest of the store.
//
// It creates and drops replicas and reports new descriptors to the observer. It must be called only
// after the command's batch is written. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_TURN_EFFECT_HANDLER_H_
#define RASPUTIN_RANGE_TURN_EFFECT_HANDLER_H_

#include "absl/status/status.h"
#include "range/leases/lease_peers.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/lifecycle/membership_checks.h"
#include "range/lifecycle/removals.h"
#include "range/lifecycle/replica_starter.h"
#include "range/replica/replica.h"
#include "range/snapshot/incoming_snapshots.h"
#include "range/state/replica_table.h"
#include "range/turn/message_router.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class EffectHandler {
 public:
  // Arguments passed by pointer must outlive the object.
  EffectHandler(Observer* observer, const ReplicaTable* replicas, LeasePeers* peers,
                AbsorbedRanges* absorbed, ReplicaStarter* starter, Removals* removals,
                MembershipChecks* checks, IncomingSnapshots* incoming, MessageRouter* router);

  absl::Status Handle(const ClockReading& now, ApplyEffect effect);

 private:
  absl::Status OnSplit(const ClockReading& now, SplitEffect split);
  void OnMerge(const MergeEffect& effect);
  void OnMembership(const ClockReading& now, const MembershipEffect& effect);
  void Report(const RangeDescriptor& descriptor);

  Observer* const observer_;
  const ReplicaTable* const replicas_;
  LeasePeers* const peers_;
  AbsorbedRanges* const absorbed_;
  ReplicaStarter* const starter_;
  Removals* const removals_;
  MembershipChecks* const checks_;
  IncomingSnapshots* const incoming_;
  MessageRouter* const router_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_EFFECT_HANDLER_H_
