// The interface through which the dispatcher executes store requests that address this store.
//
// A store request is one of any ForwardKind but kRange. It comes from another store or from this
// one. Some answers include the state of the autopilot, so the implementation is in
// server/front/store_responder.h. It must not call back into the dispatcher.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_STORE_REQUEST_HANDLER_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_STORE_REQUEST_HANDLER_H_

#include <optional>

#include "range/types/request.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

constexpr bool IsAnsweredLater(ForwardKind kind) {
  return kind == ForwardKind::kChangeReplicas || kind == ForwardKind::kTurn;
}

class StoreRequestHandler {
 public:
  virtual ~StoreRequestHandler() = default;
  // Answers any store request but those above. `target` is the new leader for kTransferLease.
  virtual range::Response Answer(const ClockReading& now, ForwardKind kind,
                                 const range::RangeRequest& request, StoreId target) = 0;
  // Executes one of those. Answers to `completion` exactly once, during this call or later.
  virtual void AnswerLater(const ClockReading& now, ForwardKind kind,
                           const range::RangeRequest& request, range::Completion* completion) = 0;
  // Returns an answer if a request to a range must not reach this store yet.
  virtual std::optional<range::Response> Defer(const ClockReading& now,
                                               const range::RangeRequest& request) = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_STORE_REQUEST_HANDLER_H_
