// A request that the front end sends to a range or a store, and its answer.
//
// These are plain values and pure functions. dispatcher.h says how a call is delivered.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_RANGE_CALL_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_RANGE_CALL_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "absl/strings/string_view.h"
#include "api/text/reason.h"
#include "google/protobuf/message_lite.h"
#include "range/types/request.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

using Callers = absl::InlinedVector<CallId, 1>;

// Libraries scan and read logs without a deadline, and leave a node that is silent for 3 s. So such
// a stream waits only this long for a range that has lost its majority.
inline constexpr Duration kStreamMajorityWait = std::chrono::seconds(1);

// A request with instructions for its delivery. For kind kRange the dispatcher routes by
// `first_key`, and sets `range` and `generation` for each attempt. For a store request (any other
// kind) the caller sets `store` and the fields that the kind uses.
struct RangeCall : range::RangeRequest {
  ForwardKind kind = ForwardKind::kRange;
  bool mutates = false;
  bool repeatable = false;        // The call only reads, has a RequestId, or is idempotent.
  bool maybe_executed = false;    // An earlier attempt had an unknown outcome.
  bool wants_descriptor = false;  // Asks for RangeAnswer::descriptor.
  // The read goes to the nearest replica first, and to the leader if that refuses.
  bool any_replica = false;
  // With `any_replica`, the read goes only to the local store, or to `store` if that is set.
  bool only_local = false;
  // kLocked and kClocksDiffer end the call. Otherwise it is sent again until its deadline.
  bool waits_once = false;
  // If set, the call goes only to this range at this generation. A mismatch ends the call, unless
  // the store that answers has not yet reached that generation.
  std::optional<range::RangeDescriptor> pinned;
  // The caller means the collection by its id, so a range that is lost or fenced takes the call.
  bool by_id = false;
  // Router::renames() when the caller looked the name up, unless he has done so just now, or has
  // left that number in Scheduler::SetStamp.
  uint64_t renames = UINT64_MAX;
  uint64_t staleness_max_ms = 0;  // It repeats the bound in the body of a get or a scan.
  uint64_t collection = 0;        // If not 0, the call goes only to ranges of this collection.
  // A store request goes to this store, through a relay if necessary. It is never retried.
  StoreId store;
  StoreId target;  // The new leader, for kTransferLease.
  // The store may keep the request for this long on purpose, which does not count as silence.
  Duration extra_wait{};
  Instant deadline;
  // [E-10] While the range has a leader, `deadline` moves on up to this time, but by two minutes at
  // most. So a repeatable call outlasts a range that is busy, and not one that is down.
  Instant patient_until = Instant::min();
  // From this time on, the call ends when it finds no leader, unless it may have changed something.
  Instant seeks_leader_until = Instant::max();
  // From this time on, a read ends when it finds its range without a majority.
  Instant awaits_majority_until = Instant::max();
  // These calls learn where the request has waited. The default is the call of the task that sends
  // it. For combined sets, they are in the order of the body.
  Callers callers;
};

struct RangeAnswer {
  bool ok() const { return response.outcome == range::Outcome::kOk; }
  range::Outcome outcome() const { return response.outcome; }

  range::Response response;
  // The descriptor that the last attempt was routed by, if RangeCall::wants_descriptor was set.
  range::RangeDescriptor descriptor;
  RangeId range;  // The range that was asked last. Not set if none was found.
  // The keys lie in different ranges, so the caller must divide the request. The outcome is
  // kRangeMismatch. An earlier attempt may have been executed; see `maybe_executed`.
  bool must_split = false;
  // The key's range belongs to another collection than RangeCall::collection. The outcome is
  // kRangeMismatch, and the last attempt was not executed.
  bool wrong_collection = false;
  bool maybe_executed = false;
  bool unreachable = false;  // The last attempt failed for lack of a connection or a route.
  bool fenced = false;       // Another attempt needs a new lookup of the name.
};

// An answer with the value that it brings. After a failure the value is empty, unless its source
// says otherwise. Any answer converts to this type, so that a task can pass a failure on.
template <typename T>
struct AnswerOr : RangeAnswer {
  AnswerOr() = default;
  AnswerOr(const RangeAnswer& answer) : RangeAnswer(answer) {}
  AnswerOr(RangeAnswer&& answer) : RangeAnswer(std::move(answer)) {}
  AnswerOr(RangeAnswer answer, T brought)
      : RangeAnswer(std::move(answer)), value(std::move(brought)) {}
  AnswerOr(T brought) : value(std::move(brought)) {}

  T& operator*() { return value; }
  const T& operator*() const { return value; }
  T* operator->() { return &value; }
  const T* operator->() const { return &value; }

  T value{};
};

// Parses the body of a successful answer. If that fails, the outcome is unknown for a mutation, and
// kDataLoss for a read.
void ParseAnswer(bool mutates, RangeAnswer* answer, google::protobuf::MessageLite* message);

template <typename Message>
AnswerOr<Message> DecodeAnswer(RangeAnswer answer, bool mutates = false) {
  AnswerOr<Message> decoded(std::move(answer));
  ParseAnswer(mutates, &decoded, &decoded.value);
  return decoded;
}

// Returns a failure that the front end has found itself.
inline RangeAnswer RefusedAnswer(range::Outcome outcome, std::string message,
                                 api::Reason reason = api::Reason::kNone) {
  RangeAnswer answer;
  answer.response = range::Refuse(outcome, std::move(message), reason);
  return answer;
}

// Gives a failure another outcome and message. The report of a lost majority stays in front.
void Restate(range::Outcome outcome, absl::string_view message, range::Response* failure);

// Returns true if the outcome says that the attempt was not executed, but another one may succeed.
inline bool IsNotExecuted(range::Outcome outcome) {
  switch (outcome) {
    case range::Outcome::kNotLeader:
    case range::Outcome::kRangeMismatch:
    case range::Outcome::kOverloaded:
    case range::Outcome::kDeadlineExceeded:
    case range::Outcome::kLocked:
    case range::Outcome::kClocksDiffer:
      return true;
    default:
      return false;
  }
}

// Returns the failure of an attempt that has found no way to the store.
range::Response Unreachable(StoreId store);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_RANGE_CALL_H_
