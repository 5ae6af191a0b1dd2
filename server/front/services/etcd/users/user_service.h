// Serves the service Auth of etcd's API: a keyspace's own users and roles, and their logins.
//
// It judges who may manage them, and hashes passwords. The keyspace makes the changes [E-30], and
// link/etcd_user_judge.h applies them to callers. The service is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_USERS_USER_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_USERS_USER_SERVICE_H_

#include <optional>
#include <string>

#include "etcd/rpc.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/routing/workers.h"
#include "server/front/services/etcd/link/etcd_service.h"
#include "server/front/services/etcd/link/keyspaces.h"
#include "server/front/services/etcd/users/password_checks.h"

namespace rasputin::server {

// Returns the refusal if the node must not enable the authentication of a keyspace [E-33].
std::optional<CallResult> CheckPasswordsCanGuard(const FrontOptions& options);
// Returns a secret with which a keyspace can sign tokens. `options.secret_number` must be set.
std::string NewKeyspaceSecret(const FrontOptions& options);

class UserService : public EtcdService {
 public:
  UserService(PartList* parts, const FrontOptions* options, StorePort* store, CallTable* calls,
              Keyspaces* keyspaces, Workers* workers)
      : EtcdService(parts, calls, keyspaces),
        options_(options),
        store_(store),
        passwords_(options, parts->scheduler, workers) {}

  Task<CallResult> Authenticate(KeyspaceCall call, etcdserverpb::AuthenticateRequest request);
  Task<CallResult> AuthStatus(KeyspaceCall call, etcdserverpb::AuthStatusRequest request);

  Task<CallResult> AuthEnable(KeyspaceCall call, etcdserverpb::AuthEnableRequest request);
  Task<CallResult> AuthDisable(KeyspaceCall call, etcdserverpb::AuthDisableRequest request);
  Task<CallResult> UserAdd(KeyspaceCall call, etcdserverpb::AuthUserAddRequest request);
  Task<CallResult> UserDelete(KeyspaceCall call, etcdserverpb::AuthUserDeleteRequest request);
  Task<CallResult> UserChangePassword(KeyspaceCall call,
                                      etcdserverpb::AuthUserChangePasswordRequest request);
  Task<CallResult> UserGrantRole(KeyspaceCall call, etcdserverpb::AuthUserGrantRoleRequest request);
  Task<CallResult> UserRevokeRole(KeyspaceCall call,
                                  etcdserverpb::AuthUserRevokeRoleRequest request);
  Task<CallResult> RoleAdd(KeyspaceCall call, etcdserverpb::AuthRoleAddRequest request);
  Task<CallResult> RoleDelete(KeyspaceCall call, etcdserverpb::AuthRoleDeleteRequest request);
  Task<CallResult> RoleGrantPermission(KeyspaceCall call,
                                       etcdserverpb::AuthRoleGrantPermissionRequest request);
  Task<CallResult> RoleRevokePermission(KeyspaceCall call,
                                        etcdserverpb::AuthRoleRevokePermissionRequest request);

  Task<CallResult> UserGet(KeyspaceCall call, etcdserverpb::AuthUserGetRequest request);
  Task<CallResult> UserList(KeyspaceCall call, etcdserverpb::AuthUserListRequest request);
  Task<CallResult> RoleGet(KeyspaceCall call, etcdserverpb::AuthRoleGetRequest request);
  Task<CallResult> RoleList(KeyspaceCall call, etcdserverpb::AuthRoleListRequest request);

 private:
  using Change = storage::v1::KeyspaceUsersChange;

  // Returns the refusal unless the caller may manage the users.
  std::optional<CallResult> CheckManager(const KeyspaceCall& call) const;
  // Refuses a caller who is no manager, and then a malformed change. Otherwise makes the change.
  // It hashes `password` first, if there is one.
  Task<CallResult> Make(const KeyspaceCall* call, Change change,
                        std::optional<std::string> password = std::nullopt);
  Task<KeyspaceReadReply> Read(const KeyspaceCall* call, storage::v1::KeyspaceUsersRead::Kind kind,
                               std::string name);
  Task<CallResult> ListNames(const KeyspaceCall* call, storage::v1::KeyspaceUsersRead::Kind kind);
  template <typename Response>
  CallResult Answer(const KeyspaceCall& call, const storage::v1::KeyspaceState& state,
                    Response response) const;

  const FrontOptions* const options_;
  StorePort* const store_;
  PasswordChecks passwords_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_USERS_USER_SERVICE_H_
