// The requests that a replica has admitted and not yet executed, and an answer that it has made.
//
// They are plain values.

#ifndef RASPUTIN_RANGE_REPLICA_PENDING_REQUEST_H_
#define RASPUTIN_RANGE_REPLICA_PENDING_REQUEST_H_

#include <cstdint>
#include <memory>

#include "consensus/core/types.h"
#include "kv/format/command.h"
#include "range/types/request.h"

namespace rasputin::range {

struct ColdRead;  // See read_jobs.h.

// An answer that the store gives at the end of the turn.
struct Answer {
  Completion* completion = nullptr;
  Response response;
};

// Sums up the waiting for locks at one store.
struct WaitTotals {
  uint64_t begun = 0;  // This many requests have begun to wait.
  uint64_t bytes = 0;  // Those that wait now take about this much memory.
};

struct PendingRequest {
  Request request;
  consensus::Instant arrived;
  consensus::Instant waits_until;  // It waits for locks until then [T-14].
  bool has_waited = false;         // It has been in the LockQueue.
  // A read asks for the state at this version, unless it is 0. A close that awaits locks was
  // applied at it.
  uint64_t at = 0;

  // The other fields are for reads.
  uint64_t clock = 0;        // The version clock showed this at the arrival.
  uint64_t closed_at = 0;    // The read waits until the range is closed at this version [T-3].
  uint64_t at_least = 0;     // The client has asked for at least this version [C-19].
  consensus::Index needed;   // The read waits until this index is applied.
  uint64_t context = 0;      // Names the read index round under way, or is 0.
  bool refused = false;      // The leadership that was to confirm it has ended.
  bool confirmed = false;    // A read index round has confirmed the leadership.
  bool any_replica = false;  // It names a version or allows staleness, so it needs no lease.
  bool is_long = false;      // See kv::ReadPlan.
  // This is set while the read waits for a job, because it is long or needs the disk.
  std::shared_ptr<ColdRead> cold;
};

// A command that was proposed here, and whose caller waits for it to be applied.
struct Proposal {
  consensus::Term term;
  consensus::Index index;
  uint64_t origin_sequence = 0;
  kv::Operation operation = kv::Operation::kNone;
  Completion* completion = nullptr;
  // Once it is applied, the caller may wait for locks or for a freeze until then.
  consensus::Instant until = consensus::Instant::max();
  consensus::Instant arrived;
  uint64_t request_bytes = 0;
  uint64_t version = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_PENDING_REQUEST_H_
