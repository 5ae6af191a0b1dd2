// Lets a cluster whose upgrade is unfinished answer a new call as its older nodes do.
//
// So a client has one sign for both that it must do without the call.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_OFFERED_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_OFFERED_CALLS_H_

#include "server/front/calls/call_status.h"
#include "server/front/directory/cluster_version.h"

namespace rasputin::server {

// Returns success if the cluster has this version, and UNIMPLEMENTED if it has a lower one.
inline Task<CallResult> OfferFrom(uint32_t needed, ClusterVersion* version,
                                  const client::Router* router, Instant deadline) {
  const RangeAnswer answer = co_await version->Require(needed, deadline);
  if (answer.ok()) co_return CallResult();
  if (answer.outcome() != range::Outcome::kFailedPrecondition)
    co_return ToCallResult(answer, *router);
  co_return RefuseCall(absl::StatusCode::kUnimplemented,
                       rasputin::v1::ERROR_REASON_FAILED_PRECONDITION, answer.response.message);
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_OFFERED_CALLS_H_
