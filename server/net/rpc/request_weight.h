// Says what a request counts for in the rates of clients and in the limits of users.
//
// Any input is safe. A malformed message gives an arbitrary count, and is refused later. The
// functions are pure.

#ifndef RASPUTIN_SERVER_NET_RPC_REQUEST_WEIGHT_H_
#define RASPUTIN_SERVER_NET_RPC_REQUEST_WEIGHT_H_

#include <cstddef>

#include "absl/strings/cord.h"
#include "server/front/ports/rpc.h"

namespace rasputin::server {

// Counts the operations of a PipelineRequest or the results of a PipelineResponse.
size_t CountEntries(const absl::Cord& message);

// Returns the operations of a batch or a transaction, and 1 for any other single request.
size_t CountOperations(Rpc rpc, const absl::Cord& request);

// Returns the operations that only the answer shows: the keys of a deleted interval, but for the
// one that the request has counted for.
size_t CountLateOperations(Rpc rpc, const absl::Cord& response);

// Returns whether a user's limit applies to such calls. It does not to those that keep a lease or
// free a lock, that libraries need to find their way, or that operate the cluster.
bool IsLimited(Rpc rpc);

// Returns whether the request has the ticket of a transaction, for which others wait [L-21].
bool CarriesTurn(Rpc rpc, const absl::Cord& request);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_REQUEST_WEIGHT_H_
