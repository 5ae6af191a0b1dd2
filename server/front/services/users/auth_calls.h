// Answers the calls of AuthService, except WhoAmI.
//
// Lists are read from the meta range, never from this node's copy, and show no masks. Only an
// administrator's list for a backup shows hashes. server/front/access has admitted the caller. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_USERS_AUTH_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_USERS_AUTH_CALLS_H_

#include <map>
#include <string>

#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/permissions_changer.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class AuthCalls : public FrontPart {
 public:
  AuthCalls(PartList* parts, const FrontOptions* options, StorePort* store, api::Router* router,
            Dispatcher* dispatcher, MetaClient* meta, CallTable* calls, ClusterVersion* version)
      : FrontPart(parts),
        options_(options),
        store_(store),
        router_(router),
        meta_(meta),
        calls_(calls),
        version_(version),
        changer_(parts, options, dispatcher, meta) {}

  // Each request is decoded only after its caller and its size have been checked.
  Task<CallResult> PutRole(OpenCall call);
  Task<CallResult> DeleteRole(OpenCall call);
  Task<CallResult> ListRoles(OpenCall call);
  Task<CallResult> PutUser(OpenCall call);
  Task<CallResult> DeleteUser(OpenCall call);
  Task<CallResult> ListUsers(OpenCall call);
  Task<CallResult> CreateToken(OpenCall call);
  Task<CallResult> DeleteToken(OpenCall call);
  Task<CallResult> ListTokens(OpenCall call);
  Task<CallResult> RefuseCertificate(OpenCall call);
  Task<CallResult> ListRefusedCertificates(OpenCall call);

 private:
  template <typename Request, typename Response>
  Task<CallResult> Change(OpenCall call);
  template <typename Request, typename Response>
  Task<CallResult> List(OpenCall call);
  // Makes the change, and then takes it out of the user's count.
  Task<AnswerOr<PermissionsChanger::Result>> RunCounted(std::string user,
                                                        PermissionsChanger::Request job);

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  MetaClient* const meta_;
  CallTable* const calls_;
  ClusterVersion* const version_;
  PermissionsChanger changer_;
  std::map<std::string, int> running_changes_;  // The key is the user. No count is 0.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_USERS_AUTH_CALLS_H_
