// Starts the method of a part that serves a call, which is called its handler.
//
// A handler has one of three forms. The second gets its request decoded by the rules of
// strict_request.h, and the third is for the frequent calls of a single step:
//
//   Task<CallResult> Part::Name(OpenCall call);
//   Task<CallResult> Part::Name(OpenCall call, Request request);
//   void Part::Name(const ClockReading& now, OpenCall call);  // Ends with CallTable::Finish.
//
// The functions are not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_HANDLER_H_
#define RASPUTIN_SERVER_FRONT_CALLS_HANDLER_H_

#include <utility>

#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/strict_request.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

template <typename Part>
void StartHandler(FrontPart* part, CallTable* calls, Task<CallResult> (Part::*handler)(OpenCall),
                  const ClockReading& /*now*/, OpenCall call) {
  const CallId id = call.id;
  calls->Serve(id, (static_cast<Part*>(part)->*handler)(std::move(call)));
}

template <typename Part, typename Request>
void StartHandler(FrontPart* part, CallTable* calls,
                  Task<CallResult> (Part::*handler)(OpenCall, Request), const ClockReading& /*now*/,
                  OpenCall call) {
  const CallId id = call.id;
  Request request;
  const absl::Status parsed = ParseRequest(std::exchange(call.request, {}).Flatten(), &request);
  if (!parsed.ok()) return calls->Finish(id, RefuseInvalid(parsed));
  calls->Serve(id, (static_cast<Part*>(part)->*handler)(std::move(call), std::move(request)));
}

template <typename Part>
void StartHandler(FrontPart* part, CallTable* /*calls*/,
                  void (Part::*handler)(const ClockReading&, OpenCall), const ClockReading& now,
                  OpenCall call) {
  (static_cast<Part*>(part)->*handler)(now, std::move(call));
}

// `part` is the object that has the handler.
template <auto kHandler>
void StartCall(FrontPart* part, CallTable* calls, const ClockReading& now, OpenCall call) {
  StartHandler(part, calls, kHandler, now, std::move(call));
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_HANDLER_H_
