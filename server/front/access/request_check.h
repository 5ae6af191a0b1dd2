// Decides whether a principal may make a request.
//
// A request is read by the same parser that the front end and the state machine use, and refused if
// that parser refuses it. So the check sees the collection and the keys that would be acted on. It
// does not look a collection up. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_REQUEST_CHECK_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_REQUEST_CHECK_H_

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "server/front/access/principal.h"
#include "server/front/access/rules.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

struct PipelineEntry;

// Describes what a check has denied, for the access log and the metrics.
struct Denials {
  uint32_t count = 0;
  std::string collection;  // That of the last denial, if it has one with a valid name.
};

// Returns PERMISSION_DENIED or INVALID_ARGUMENT if no part of the request may be executed.
//
// The operations of a pipeline's message are judged one by one. Those that are refused are removed
// from `request`, and `results` becomes a PipelineResponse with their errors. Prefixes in
// `request` may be replaced by their intervals.
absl::Status CheckRequest(const Principal& principal, Demand demand, absl::Cord* request,
                          absl::Cord* results, Denials* denials);

// Removes the operations that `judge` refuses from a pipeline's message, and appends their errors
// to `results`. Returns INVALID_ARGUMENT if the message is unreadable.
absl::Status FilterPipeline(absl::Cord* request, absl::Cord* results,
                            absl::FunctionRef<absl::Status(const PipelineEntry&)> judge);

// Adds the ErrorDetail to an error of this folder.
CallResult ToRefusal(const absl::Status& status);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_REQUEST_CHECK_H_
