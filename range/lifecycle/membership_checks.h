// Finds replicas that have left their range without knowing it [H-14].
//
// It tells such replicas on other stores, and it asks other stores about the local ones. Removals
// acts on the answers. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_LIFECYCLE_MEMBERSHIP_CHECKS_H_
#define RASPUTIN_RANGE_LIFECYCLE_MEMBERSHIP_CHECKS_H_

#include <cstdint>
#include <vector>

#include "consensus/core/message.h"
#include "range/replica/replica.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class MembershipChecks {
 public:
  // Arguments passed by pointer must outlive the object.
  MembershipChecks(consensus::Duration lease_duration, const ReplicaTable* replicas,
                   Outbox* outbox);

  // Schedules notices to the members that the change removed. `leader` has just applied it.
  void NoteDepartures(const ClockReading& now, const Replica& leader,
                      const MembershipEffect& effect);
  // Sends the notices that are due, three to each removed member.
  void SendNotices(const ClockReading& now);
  // Returns when SendNotices next has work.
  consensus::Instant NextDeadline() const;
  // If `message` is a question from a former member, tells it so and returns true.
  bool TellIfRemoved(const Replica& replica, const consensus::Message& message);

  // Asks `member` whether `replica` still belongs to the range. Only a "no" is answered. The
  // question is encoded as a SnapshotAck with id 0.
  void AskWhetherMember(const Replica& replica, const type::v1::ReplicaDescriptor& member);
  // Once per lease duration, asks for one replica in rotation and for all frozen ones.
  void AskPeriodically(const ClockReading& now);

 private:
  struct Departed {
    RangeId range;
    ReplicaId sender;  // This local replica sends the notices.
    ReplicaId replica;
    StoreId store;
    int tries = 0;
    consensus::Instant next_at;
  };

  void TellRemoved(const Replica& sender, ReplicaId replica, StoreId store);
  void AskForFrozen();

  const consensus::Duration lease_duration_;
  const ReplicaTable* const replicas_;
  Outbox* const outbox_;

  std::vector<Departed> departed_;
  consensus::Instant ask_at_ = consensus::Instant::min();
  RangeId asked_last_;
  // These two counters rotate the member that is asked.
  uint64_t ask_round_ = 0;
  uint64_t frozen_round_ = 0;
};

// Returns whether the message is a request that a removed replica might still send.
bool IsQuestion(const consensus::Message& message);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LIFECYCLE_MEMBERSHIP_CHECKS_H_
