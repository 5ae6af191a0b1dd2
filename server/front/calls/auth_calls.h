// Answers the calls of AuthService, except WhoAmI.
//
// Lists are read from the meta range, never from this node's copy, and show no masks. Only an
// administrator's list for a backup shows hashes. server/front/access has admitted the caller. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_AUTH_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_AUTH_CALLS_H_

#include <cstdint>
#include <map>
#include <string>

#include "client/route/router.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/directory/rights_changer.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

class AuthCalls {
 public:
  // All pointers must outlive this object.
  AuthCalls(const FrontOptions* options, CallTable* calls, MetaClient* meta, Dispatcher* dispatcher,
            const client::Router* router, uint64_t cluster_id);

  // The call's method must be one of AuthService.
  void Start(const ClockReading& now, CallId id, const ClientCall& call, Instant deadline);

 private:
  template <typename Request, typename Response>
  void Change(const ClockReading& now, CallId id, const ClientCall& call, Instant deadline);
  template <typename Request, typename Response>
  void List(const ClockReading& now, CallId id, const ClientCall& call, Instant deadline);

  const uint64_t cluster_id_;
  const FrontOptions* const options_;
  CallTable* const calls_;
  MetaClient* const meta_;
  const client::Router* const router_;
  RightsChanger changer_;
  std::map<std::string, int> running_changes_;  // The key is the user. No count is 0.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_AUTH_CALLS_H_
