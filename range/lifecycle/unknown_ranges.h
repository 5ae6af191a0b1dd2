// Answers group messages for ranges that have no replica on this store.
//
// The answers vouch for nothing, so they need no durable state [H-1]. They never create a replica.
// The class is not thread-safe.

#ifndef RASPUTIN_RANGE_LIFECYCLE_UNKNOWN_RANGES_H_
#define RASPUTIN_RANGE_LIFECYCLE_UNKNOWN_RANGES_H_

#include <map>

#include "consensus/core/message.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class UnknownRanges {
 public:
  // Arguments passed by pointer must outlive the object.
  UnknownRanges(consensus::Duration lease_duration, const ReplicaTable* replicas, Outbox* outbox);

  // Releases a follower that is bound to a replica which is gone [H-7]. Ignores other messages.
  void AnswerReleaseQuery(const consensus::Message& message);
  // Answers an append or a probe so that its sender sends a snapshot. Ignores other messages. If a
  // local split may still create the range, the first answer waits a quarter of a lease.
  void AskForSnapshot(const ClockReading& now, const consensus::Message& message);
  // Call this when the range gets a replica here or is absorbed.
  void Forget(RangeId range) { contacts_.erase(range); }

 private:
  struct Contact {
    consensus::Instant first_heard;
    consensus::Instant answer_at;  // The range gets no further answer before this instant.
  };

  const consensus::Duration lease_duration_;
  const ReplicaTable* const replicas_;
  Outbox* const outbox_;

  std::map<RangeId, Contact> contacts_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LIFECYCLE_UNKNOWN_RANGES_H_
