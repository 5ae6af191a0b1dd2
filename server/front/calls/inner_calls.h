// Lets a call of a client, the *outer* call, make calls of the same front end.
//
// An inner call has the caller of its outer call, but no check of permissions. So the rule of the
// outer call must cover it. Only a task of the outer call may make one, and cancelling that task
// cancels the inner call. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_INNER_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_INNER_CALLS_H_

#include <cstddef>
#include <functional>
#include <utility>

#include "google/protobuf/message_lite.h"
#include "server/front/calls/call_table.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class InnerCalls : public FrontPart {
 public:
  // A stream ends with success at the page with which it reaches this size.
  static constexpr size_t kPagesBytes = 512 << 10;

  // Leads to the part that serves the call.
  using StartCall = std::function<void(const ClockReading& now, OpenCall call)>;

  InnerCalls(PartList* parts, CallTable* calls, StartCall start)
      : FrontPart(parts), calls_(calls), start_(std::move(start)) {}

  // The body of a stream's result consists of its pages, one behind the other.
  Task<CallResult> Call(CallId outer, Rpc rpc, absl::Cord request, Instant deadline);
  Task<CallResult> Call(CallId outer, Rpc rpc, const google::protobuf::MessageLite& request,
                        Instant deadline) {
    return Call(outer, rpc, absl::Cord(request.SerializeAsString()), deadline);
  }

 private:
  CallTable* const calls_;
  const StartCall start_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_INNER_CALLS_H_
