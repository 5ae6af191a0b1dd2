// Has the halted replicas of a store replaced.
//
// It first keeps a replica's rows as evidence, and then asks the other members for a snapshot from
// behind the entry at which the replica stands. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_INTEGRITY_HALT_HEALER_H_
#define RASPUTIN_RANGE_INTEGRITY_HALT_HEALER_H_

#include <deque>
#include <memory>
#include <string>

#include "kv/engine/engine.h"
#include "kv/range_state/range_snapshot.h"
#include "range/replica/integrity_book.h"
#include "range/snapshot/incoming_snapshots.h"
#include "range/snapshot/outgoing_snapshots.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/types/halt.h"

namespace rasputin::range {

class HaltHealer {
 public:
  // Arguments passed by pointer must outlive the object.
  HaltHealer(ReplicaTable* replicas, Outbox* outbox, const IncomingSnapshots* incoming,
             OutgoingSnapshots* outgoing)
      : replicas_(replicas), outbox_(outbox), incoming_(incoming), outgoing_(outgoing) {}

  void Run(const ClockReading& now);
  consensus::Instant NextDeadline() const;

 private:
  class ListJob;
  // The rows of a replica that are not wholly kept yet.
  struct Exhibit {
    Halt halt;
    kv::RangeBounds bounds;
    std::shared_ptr<const kv::Engine> view;
    std::string from;
  };

  void OnHalt(const Replica& replica);
  void ListNextSlice();
  void AskForSnapshots(const ClockReading& now, Replica* replica,
                       IntegrityBook::HaltedReplica* halted);

  ReplicaTable* const replicas_;
  Outbox* const outbox_;
  const IncomingSnapshots* const incoming_;
  OutgoingSnapshots* const outgoing_;
  std::deque<Exhibit> exhibits_;  // A job is at work on the first.
  consensus::Instant due_ = consensus::Instant::max();
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_INTEGRITY_HALT_HEALER_H_
