// Requests to a store and their answers: the boundary between a front end and the ranges.
//
// All are plain values, except Completion, which receives the answer. A body is the client's
// encoded message, unchanged and reference-counted.

#ifndef RASPUTIN_RANGE_TYPES_REQUEST_H_
#define RASPUTIN_RANGE_TYPES_REQUEST_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "api/text/reason.h"
#include "consensus/core/types.h"
#include "consensus/wire/forward_request.h"
#include "kv/format/command.h"
#include "range/types/phase.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::range {

using consensus::Generation;
using consensus::RangeId;
using consensus::ReplicaId;
using consensus::StoreId;
using RangeDescriptor = type::v1::RangeDescriptor;

enum class Outcome : uint8_t {
  kOk = 1,
  // After these three the request was not executed, and it is safe to try again.
  kNotLeader = 2,      // `leader_store` is a hint, 0 if unknown; see `retry_after`.
  kRangeMismatch = 3,  // The route was stale; see `descriptors`.
  kOverloaded = 4,     // Back-pressure or a full disk; `message` says where.
  // The remaining outcomes are final.
  kOutcomeUnknown = 5,  // The request may have been executed, or may be later.
  kInvalidArgument = 6,
  kNotFound = 7,
  kAlreadyExists = 8,
  kFailedPrecondition = 9,
  kSessionExpired = 10,
  kDeadlineExceeded = 11,  // The request was not executed.
  kDataLoss = 12,          // The replica is damaged [H-18].
  // After these three the request was not executed.
  // With kLocked, `body` may name the request's own key or interval that was held up. It is a
  // storage.v1.TxnComparison with nothing but these full keys.
  kLocked = 13,        // It has waited for a lock for a while, and may be sent again.
  kHistoryGone = 14,   // `body` holds the horizon as 8 bytes, big-endian.
  kClocksDiffer = 15,  // A version is too far ahead of the leader's clock.
};

struct Response {
  Outcome outcome = Outcome::kOk;
  absl::Cord body;      // With kOk, this is the operation's encoded response.
  std::string message;  // Explains a failure to the user. It holds no keys or values.
  // These are the descriptors that the store knows after a mismatch or a change of members.
  std::vector<RangeDescriptor> descriptors;
  StoreId leader_store;               // With kNotLeader, this is the leader, or 0 if unknown.
  consensus::Duration retry_after{};  // This is 0 if the store has no advice.
  consensus::Duration took{};         // The time that a scan took. It is not sent to other nodes.
  api::Reason reason = api::Reason::kNone;  // Code branches on this, and never on `message`.
};

inline Response Refuse(Outcome outcome, std::string message = "",
                       api::Reason reason = api::Reason::kNone) {
  Response response;
  response.outcome = outcome;
  response.message = std::move(message);
  response.reason = reason;
  return response;
}

// Receives exactly one answer, in the thread that runs the store's turn; must not call back into
// the store. The store does not own it and forgets it afterwards.
class Completion {
 public:
  virtual void Done(Response response) = 0;
  // Reports, before Done and perhaps more than once, that the request waits for something other
  // than the store's own work, such as a lock. The store then bounds its memory.
  virtual void OnWaiting() {}
  // Reports, before Done, what the request waits for from now on. Until then it awaits admission.
  virtual void OnPhase(consensus::Instant /*now*/, Phase /*phase*/) {}

 protected:
  ~Completion() = default;
};

// No request waits longer than this for a lock or a change, because other nodes take a store that
// is silent for a second for dead.
inline constexpr consensus::Duration kWaitMax = std::chrono::milliseconds(300);

// A change of the members of a range. Repeating a finished change succeeds and does nothing.
struct ReplicaChange {
  enum class Kind : uint8_t {
    kAddLearner = 1,     // A new replica on `store`, which receives everything and does not vote.
    kSetVoters = 2,      // The replicas on `voters` vote, the other voters leave; learners stay.
    kRemoveLearner = 3,  // The learner on `store` leaves.
  };
  Kind kind = Kind::kAddLearner;
  StoreId store;
  std::vector<StoreId> voters;
};

// What is asked of a range. The front end passes this struct on whole, from the client's call to
// the leader's store.
using RangeRequest = consensus::wire::BasicRangeRequest<kv::Operation, kv::RequestId>;

// A RangeRequest as it is submitted to the local store. `range` must be set, and `generation` must
// equal that of the range's descriptor.
struct Request : RangeRequest {
  // The request is not proposed at or after this instant.
  consensus::Instant deadline = consensus::Instant::max();
  Completion* completion = nullptr;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_REQUEST_H_
