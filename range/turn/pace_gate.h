// Slows the writes of clients while an engine is behind, before they are proposed.
//
// Collections get equal shares of the rate, and the writes of each keep their order. A write that
// cannot wait here any longer goes back to its front end, which sends it again until its deadline.
// The class is not thread-safe.

#ifndef RASPUTIN_RANGE_TURN_PACE_GATE_H_
#define RASPUTIN_RANGE_TURN_PACE_GATE_H_

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>

#include "consensus/core/types.h"
#include "kv/format/operation.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/turn/blob_gate.h"
#include "range/turn/write_pacer.h"
#include "range/types/request.h"

namespace rasputin::range {

// A gate opens this often, and writes may run as far ahead of the rate.
inline constexpr consensus::Duration kPaceGrain = std::chrono::milliseconds(5);

bool MayBePaced(kv::Operation operation);
// Returns what the write counts against a rate.
uint64_t PacedBytesOf(const Request& request);
// Returns the rate for a pressure above 0. It halves seven times on the way to a pressure of 1, so
// the debt settles where the rate equals what compactions drain.
double PacedBytesPerSecond(double pressure);

class PaceGate {
 public:
  static constexpr uint64_t kHeldBytesMax = 8 << 20;

  // Arguments passed by pointer must outlive the object.
  PaceGate(const WritePacer* engine, ReplicaTable* replicas, Outbox* outbox, BlobGate* next)
      : engine_(engine), replicas_(replicas), outbox_(outbox), next_(next) {}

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
  struct Lane {
    std::deque<Held> held;  // It is never empty.
    uint64_t position = 0;  // The lane with the lowest goes next, and advances by the bytes.
  };
  using Lanes = std::map<uint64_t, Lane>;  // The key is the collection's id.
  struct Bottleneck {
    StoreId store;
    double pressure = 0;
  };

  Bottleneck BottleneckOf(RangeId range) const;
  Request TakeFirst(Lanes::iterator lane);
  void SendBack(const Request& request, consensus::Duration retry_after);

  const WritePacer* const engine_;
  ReplicaTable* const replicas_;
  Outbox* const outbox_;
  BlobGate* const next_;

  Lanes lanes_;
  uint64_t held_bytes_ = 0;
  uint64_t position_ = 0;         // The last write that left had this one.
  consensus::Instant paid_at_{};  // By then the rate has allowed all writes that have left.
  consensus::Instant ran_at_{};
  consensus::Duration paced_time_{};
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_PACE_GATE_H_
