// Holds large writes of logs and objects back while the store also applies writes of keys.
//
// A small write waits for all bytes that are ahead of it, in the stream to each follower and in
// each disk. The gate bounds those bytes where they enter, which is at the leader. Without writes
// of keys it holds nothing. The writes of a range keep their order. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_TURN_BLOB_GATE_H_
#define RASPUTIN_RANGE_TURN_BLOB_GATE_H_

#include <chrono>
#include <cstdint>
#include <deque>
#include <vector>

#include "consensus/core/types.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/turn/request_intake.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

class BlobGate {
 public:
  // The gate acts for this long after a write of keys.
  static constexpr consensus::Duration kKeysRecentFor = std::chrono::milliseconds(100);
  // A write counts as under way for at most this long, so a slow range stops no other.
  static constexpr consensus::Duration kUnderWayMax = std::chrono::milliseconds(25);
  static constexpr consensus::Duration kHeldMax = kWaitMax / 2;

  // Arguments passed by pointer must outlive the object.
  BlobGate(const StoreOptions* options, ReplicaTable* replicas, RequestIntake* intake)
      : options_(options), replicas_(replicas), intake_(intake) {}

  // Passes the request to the intake, now or in a later Run.
  void Submit(const ClockReading& now, Request&& request);
  // Passes on what has room. Call it after applying.
  void Run(const ClockReading& now);
  consensus::Instant NextDeadline() const;

 private:
  struct Held {
    Request request;
    consensus::Instant until;
  };
  struct UnderWay {
    RangeId range;
    consensus::Index index;
    uint64_t bytes = 0;
    consensus::Instant until;
  };

  bool KeysAreWritten(const ClockReading& now) const;
  bool HasRoom(const ClockReading& now, uint64_t bytes);

  const StoreOptions* const options_;
  ReplicaTable* const replicas_;
  RequestIntake* const intake_;

  std::deque<Held> held_;  // Admission control still counts these, and so bounds their memory.
  std::vector<UnderWay> under_way_;  // The oldest is first. It is not empty while any is held.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_BLOB_GATE_H_
