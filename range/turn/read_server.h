// Executes the waiting reads of all replicas, and checks lease and generation before it answers.
//
// The check comes after the state was read [H-10]. With only an earlier check, a store that is
// paused in between would answer from a state that a newer leader has moved past. The class is not
// thread-safe.

#ifndef RASPUTIN_RANGE_TURN_READ_SERVER_H_
#define RASPUTIN_RANGE_TURN_READ_SERVER_H_

#include <map>
#include <vector>

#include "absl/status/status.h"
#include "range/replica/replica.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/turn/held_reads.h"
#include "range/types/ports.h"

namespace rasputin::range {

class ReadServer {
 public:
  // Arguments passed by pointer must outlive the object.
  ReadServer(Clock* clock, ReplicaTable* replicas, Outbox* outbox);
  ReadServer(const ReadServer&) = delete;
  ReadServer& operator=(const ReadServer&) = delete;

  // Notes that the replica has waiting reads. It may be queued more than once.
  void Enqueue(Replica* replica) { reading_.push_back(replica); }
  absl::Status Serve(const ClockReading& now);
  // Extends the read permits that the leases now cover for longer, and revokes those uncovered.
  void OnLeasesChanged(const ClockReading& now);
  // Returns when reads that could not be served are tried again.
  consensus::Instant NextDeadline() const;

 private:
  Clock* const clock_;
  ReplicaTable* const replicas_;
  Outbox* const outbox_;

  std::vector<Replica*> reading_;
  std::map<RangeId, Replica*> permitted_;  // It has all replicas with a permit that holds.
  HeldReads held_;
  // It is set if the last turn has had to leave reads out. The next one begins behind this range.
  RangeId filled_by_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_READ_SERVER_H_
