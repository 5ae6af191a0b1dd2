// Slows the writes of clients to a range whose new copy cannot catch up with them.
//
// Each such range has its own queue and rate, so no other range waits. A write that cannot wait
// here any longer goes back to its front end, as in PaceGate. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_TURN_COPY_GATE_H_
#define RASPUTIN_RANGE_TURN_COPY_GATE_H_

#include <cstdint>
#include <deque>
#include <map>

#include "consensus/core/types.h"
#include "range/snapshot/receivers.h"
#include "range/state/outbox.h"
#include "range/turn/pace_gate.h"
#include "range/types/request.h"

namespace rasputin::range {

class CopyGate {
 public:
  // Arguments passed by pointer must outlive the object.
  CopyGate(const Receivers* receivers, Outbox* outbox, PaceGate* next)
      : receivers_(receivers), outbox_(outbox), next_(next) {}

  // Passes the request on, now or in a later Run, or refuses it.
  void Submit(const ClockReading& now, Request&& request);
  void Run(const ClockReading& now);
  // Refuses all that waits.
  void Clear();
  consensus::Instant NextDeadline() const;
  // Returns for how long writes have been waiting here, since the start.
  consensus::Duration paced_time() const { return paced_time_; }

 private:
  struct Held {
    Request request;
    consensus::Instant until;
  };
  // A lane lasts until its range has no limit and nothing waits.
  struct Lane {
    std::deque<Held> held;
    StoreId receiver;
    consensus::Instant paid_at{};  // By then the rate has allowed all writes that have left.
  };

  void Drain(const ClockReading& now, const WriteLimit* limit, Lane* lane);
  Request TakeFirst(Lane* lane);
  void SendBack(const Lane& lane, const Request& request, consensus::Duration retry_after);

  const Receivers* const receivers_;
  Outbox* const outbox_;
  PaceGate* const next_;

  std::map<RangeId, Lane> lanes_;
  uint64_t held_bytes_ = 0;
  consensus::Instant ran_at_{};
  consensus::Duration paced_time_{};
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_COPY_GATE_H_
