// Keeps the calls of a dispatcher from their beginning until their callers have the answers.
//
// Each call has one timer. The class bounds the calls that wait after overload or for a range that
// is down, and tells operators what calls wait for. It is not responsible for sending or repeating
// them. It is deterministic and not thread-safe.
//
// Invariant: A mutation that may have been executed is never reported as "not executed".

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_PENDING_CALLS_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_PENDING_CALLS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "api/route/retry_policy.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/range_call.h"
#include "server/front/routing/request_phases.h"
#include "server/front/routing/store_chooser.h"

namespace rasputin::server {

class WaitTally;

// One request with all its attempts.
struct PendingCall {
  using Done = std::function<void(const ClockReading& now, RangeAnswer answer)>;
  enum class State : uint8_t {
    kLookingUp,   // The call waits for the directory.
    kSent,        // The call waits for the answer to `attempt_id`.
    kBackingOff,  // The call waits for the time of its next attempt.
  };

  PendingCall(uint64_t call_id, RangeCall&& range_call, Done&& on_done, api::Backoff policy)
      : id(call_id), call(std::move(range_call)), done(std::move(on_done)), backoff(policy) {}

  const uint64_t id;
  RangeCall call;
  Done done;
  api::Backoff backoff;
  State state = State::kBackingOff;
  // Only PendingCalls changes it. A call has none only while its timer is being handled.
  std::optional<std::set<std::pair<Instant, uint64_t>>::const_iterator> timer;
  uint64_t admission_id = 0;  // What Admission::Submit returned for a local attempt.
  uint64_t attempt_id = 0;    // Only the answer to this attempt counts.
  CallRoute route;
  Instant began;
  Instant sent_at;
  RequestPhases phases;
  // These two are valid for an attempt at another store. It is given up at `silent_at`, unless an
  // inquiry shows that it is under way. `inquire_at` is max while the inquiry is unanswered.
  Instant silent_at;
  Instant inquire_at;
  bool disowned = false;  // The other store does answer, but has not vouched. No relay would help.
  range::RangeDescriptor descriptor;
  bool must_split = false;
  bool wrong_collection = false;
  bool parked = false;
  bool is_queued = false;    // It is parked in one of the OverloadQueues.
  bool is_released = false;  // Its queue has let it go.
  uint64_t unled_calls = 0;  // If it is parked for lack of a leader, it counts as this many calls.
  bool unreachable = false;
  bool fenced = false;
  bool seems_busy = false;        // The last attempt met silence or a full queue.
  uint64_t outdated_attempt = 0;  // The range got a new leader while this attempt was under way.
  Instant outdated_at;            // That attempt is given up then.
  std::optional<range::Response> last_failure;
};

class PendingCalls {
 public:
  using Explain = std::function<void(const ClockReading& now, RangeAnswer* failure)>;

  // The limits apply to the parked calls of each collection; see FrontOptions.
  // `explain` may reword the failure of a call to a range, before that is delivered.
  PendingCalls(uint64_t parked_requests_max, uint64_t parked_bytes_max, Explain explain = nullptr)
      : parked_requests_max_(parked_requests_max),
        parked_bytes_max_(parked_bytes_max),
        explain_(std::move(explain)) {}

  // The id must be new. The caller must set the timer of the call, which lives until Finish.
  PendingCall* Add(uint64_t id, RangeCall&& call, PendingCall::Done&& done, api::Backoff backoff);
  // Returns null if the call has finished.
  PendingCall* Find(uint64_t id) const;
  // Returns the calls in the order of their timers.
  std::vector<PendingCall*> List() const;

  void SetTimer(PendingCall* pending, Instant at);
  // Sets the timer, unless it is due earlier.
  void Hasten(PendingCall* pending, Instant at);
  // Returns the call whose timer is due first, or null if none is due. The caller must set the
  // timer again or finish the call.
  PendingCall* TakeDue(const ClockReading& now);
  // Returns Instant::min() while answers wait for Deliver.
  Instant NextDeadline() const;

  // Reserves room for a call that waits for its retry after overload. Returns false if its
  // collection has too many such calls, of which `more_requests` allows further ones.
  bool Park(PendingCall* pending, uint64_t more_requests = 0);
  // Returns whether the call's collection has all the parked calls that the usual limit allows.
  bool IsParkingFull(const RangeCall& call) const;
  // Does the same for a call whose range is down. All such calls share the given limits.
  bool ParkUnled(PendingCall* pending, uint64_t calls_max, uint64_t bytes_max);
  // Does nothing unless the call is parked.
  void Unpark(PendingCall* pending);

  // Ends the call, and keeps its answer for Deliver.
  void Finish(PendingCall* pending, range::Response response);
  // Gives the answers to their callers, and returns true if there were any. Calls that finish
  // meanwhile wait for the next time. `before` gets a last look at each call.
  bool Deliver(
      const ClockReading& now,
      absl::FunctionRef<void(const PendingCall&)> before = [](const PendingCall&) {});

  // Counts the calls to ranges that are held up.
  void CountWaits(const ClockReading& now, WaitTally* tally) const;

 private:
  struct Parked {
    uint64_t requests = 0;
    uint64_t bytes = 0;
  };
  struct Finished {
    std::unique_ptr<PendingCall> pending;
    RangeAnswer answer;
    bool range_has_failed = false;
  };

  const uint64_t parked_requests_max_;
  const uint64_t parked_bytes_max_;
  const Explain explain_;
  absl::flat_hash_map<uint64_t, std::unique_ptr<PendingCall>> calls_;  // It is never iterated.
  std::map<uint64_t, Parked> parked_;  // The key is the collection id.
  Parked unled_;
  std::set<std::pair<Instant, uint64_t>> due_;  // The timers, with the ids of their calls.
  std::vector<Finished> finished_;
  std::vector<Finished> spare_finished_;  // It is empty, and keeps memory for `finished_`.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_PENDING_CALLS_H_
