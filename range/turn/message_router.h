// Passes each message from another store to its group, or to the part of the store that handles it.
//
// Snapshots, notices of removal and messages for absent replicas never reach a group's core. The
// class is not thread-safe.

#ifndef RASPUTIN_RANGE_TURN_MESSAGE_ROUTER_H_
#define RASPUTIN_RANGE_TURN_MESSAGE_ROUTER_H_

#include <cstddef>
#include <vector>

#include "consensus/core/message.h"
#include "consensus/log/shared_log.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/lifecycle/membership_checks.h"
#include "range/lifecycle/removals.h"
#include "range/lifecycle/tombstones.h"
#include "range/lifecycle/unknown_ranges.h"
#include "range/snapshot/incoming_snapshots.h"
#include "range/snapshot/outgoing_snapshots.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/turn/early_messages.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class MessageRouter {
 public:
  // Arguments passed by pointer must outlive the object.
  MessageRouter(const consensus::log::SharedLog* log, ReplicaTable* replicas, Outbox* outbox,
                const Tombstones* tombstones, AbsorbedRanges* absorbed, Removals* removals,
                MembershipChecks* checks, UnknownRanges* unknown, IncomingSnapshots* incoming,
                OutgoingSnapshots* outgoing);

  void Step(const ClockReading& now, std::vector<consensus::Message> messages);
  // Delivers the messages that arrived before the replica of `range` had started.
  void DeliverEarly(const ClockReading& now, RangeId range) { Step(now, early_.Take(range)); }

 private:
  // Loads the replicas of the next messages, from `first` on, into the processor's cache.
  void Prefetch(const std::vector<consensus::Message>& messages, size_t first) const;
  // Returns true if the message is dealt with and must not reach a core. `replica` is that of the
  // message's range, or null.
  bool Intercept(const ClockReading& now, const consensus::Message& message,
                 const Replica* replica);

  const consensus::log::SharedLog* const log_;
  ReplicaTable* const replicas_;
  Outbox* const outbox_;
  const Tombstones* const tombstones_;
  AbsorbedRanges* const absorbed_;
  Removals* const removals_;
  MembershipChecks* const checks_;
  UnknownRanges* const unknown_;
  IncomingSnapshots* const incoming_;
  OutgoingSnapshots* const outgoing_;

  EarlyMessages early_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_MESSAGE_ROUTER_H_
