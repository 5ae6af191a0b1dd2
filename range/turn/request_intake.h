// Checks the route of each request and hands the request to its replica.
//
// It refuses writes while the engine is stalled. Answers go to the outbox. The class is not
// thread-safe.

#ifndef RASPUTIN_RANGE_TURN_REQUEST_INTAKE_H_
#define RASPUTIN_RANGE_TURN_REQUEST_INTAKE_H_

#include "absl/status/status.h"
#include "range/replica/version_clock.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/turn/write_pacer.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class RequestIntake {
 public:
  // Arguments passed by pointer must outlive the object.
  RequestIntake(Observer* observer, VersionClock* versions, const WritePacer* pacer,
                ReplicaTable* replicas, Outbox* outbox);

  // See Store::Submit.
  void Submit(const ClockReading& now, Request request);
  // See Store::ChangeReplicas.
  absl::Status ChangeReplicas(const ClockReading& now, RangeId range, Generation generation,
                              const ReplicaChange& change, Completion* completion);
  // Advances the clock that gives writes their versions, and reports a wall clock that seems wrong.
  void ObserveClock(const ClockReading& now);

 private:
  Observer* const observer_;
  VersionClock* const versions_;
  const WritePacer* const pacer_;
  ReplicaTable* const replicas_;
  Outbox* const outbox_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_REQUEST_INTAKE_H_
