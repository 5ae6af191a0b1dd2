// Runs the consensus groups of the awake replicas, and logs their records in one append.
//
// It passes the rest of their work on: entries to apply, reads, snapshots and timers. The class is
// not thread-safe.

#ifndef RASPUTIN_RANGE_TURN_GROUP_RUNNER_H_
#define RASPUTIN_RANGE_TURN_GROUP_RUNNER_H_

#include <deque>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "consensus/log/shared_log.h"
#include "range/replica/replica.h"
#include "range/snapshot/outgoing_snapshots.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/turn/applier.h"
#include "range/turn/catch_up_reader.h"
#include "range/turn/log_truncator.h"
#include "range/turn/read_server.h"
#include "range/turn/replica_timers.h"
#include "range/types/ports.h"

namespace rasputin::range {

class GroupRunner {
 public:
  // Arguments passed by pointer must outlive the object.
  GroupRunner(consensus::Duration lease_duration, consensus::log::SharedLog* log,
              Observer* observer, ReplicaTable* replicas, Outbox* outbox, ReplicaTimers* timers,
              Applier* applier, ReadServer* reads, LogTruncator* truncator,
              OutgoingSnapshots* outgoing);
  GroupRunner(const GroupRunner&) = delete;
  GroupRunner& operator=(const GroupRunner&) = delete;

  // An error means that the log cannot be read, and must stop the store [H-18].
  absl::Status RunAwake(const ClockReading& now);
  // Tells and wakes the groups whose appends are now synced.
  void OnLogDurable(const ClockReading& now, consensus::log::Lsn durable);
  consensus::log::Lsn durable() const { return durable_; }
  // Passes the events of the turn to the observer, with the descriptor of each new leader.
  void ReportEvents();

 private:
  void ReportLeader(Replica* replica);
  void ForgetAppends(const Replica* replica);

  const consensus::Duration lease_duration_;
  consensus::log::SharedLog* const log_;
  Observer* const observer_;
  ReplicaTable* const replicas_;
  Outbox* const outbox_;
  ReplicaTimers* const timers_;
  Applier* const applier_;
  ReadServer* const reads_;
  LogTruncator* const truncator_;
  OutgoingSnapshots* const outgoing_;

  CatchUpReader catch_up_{log_, replicas_};
  consensus::log::Lsn durable_;
  // Holds the appends that are not known to be durable, in order.
  std::deque<std::pair<consensus::log::Lsn, Replica*>> undurable_;
  // These are members only to keep their memory. Their contents mean nothing between calls.
  std::vector<Replica*> appended_;
  std::vector<consensus::Event> reported_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_GROUP_RUNNER_H_
