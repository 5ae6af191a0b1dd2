// Words, for etcd's clients, the refusals that a node makes before the front end has a call.
//
// It also has the texts for the calls of etcd's API that are not served. The functions are pure.

#ifndef RASPUTIN_SERVER_NET_RPC_ETCD_REFUSALS_H_
#define RASPUTIN_SERVER_NET_RPC_ETCD_REFUSALS_H_

#include "absl/status/status.h"
#include "server/front/access/authenticator.h"
#include "server/front/ports/ports.h"
#include "server/front/rpc_table.h"

namespace rasputin::server {

// Takes an error of CallCheck for a call with these credentials.
CallResult WordAccessForEtcd(const absl::Status& refusal, const CallCredentials& credentials);
// Returns whether the front end has refused an etcd user for a wrong or missing token or password.
bool ProvesNoUser(const CallResult& result);
// Takes a result of the node's intake, for example because it has no store or too many calls.
CallResult WordIntakeForEtcd(CallResult result);
// Returns UNIMPLEMENTED with what to use instead, or OK if the call is served.
absl::Status RefuseIfUnserved(Rpc rpc);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_ETCD_REFUSALS_H_
