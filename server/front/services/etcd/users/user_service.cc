// See user_service.h.

#include "server/front/services/etcd/users/user_service.h"

#include <algorithm>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "api/wire/flat_fields.h"
#include "etcd/auth.pb.h"
#include "kv/format/key.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/services/etcd/link/keyspace_token.h"

namespace rasputin::server {
namespace {

using storage::v1::KeyspaceUsersChange;
using storage::v1::KeyspaceUsersRead;

// No user has a longer name, so such a login need not go to the leader.
constexpr size_t kLoginNameBytesMax = 1024;

KeyspaceUsersChange NewUsersChange(KeyspaceUsersChange::Kind kind, const std::string& user,
                                   const std::string& role) {
  KeyspaceUsersChange change;
  change.set_kind(kind);
  change.set_user(user);
  change.set_role(role);
  return change;
}

std::optional<EtcdError> CheckFormOfUsersChange(const KeyspaceUsersChange& change) {
  if (change.kind() == KeyspaceUsersChange::KIND_USER_ADD && change.user().empty()) {
    return EtcdError::kUserEmpty;
  }
  if (change.kind() == KeyspaceUsersChange::KIND_ROLE_ADD && change.role().empty()) {
    return EtcdError::kRoleEmpty;
  }
  return std::nullopt;
}

bool IsValidPermission(const authpb::Permission& permission) {
  const std::string& end = permission.range_end();
  return !permission.key().empty() &&
         (end.empty() || end == std::string(1, '\0') || permission.key() < end);
}

bool EtcdUserHasRole(const EtcdUserVerdict* verdict, const std::string& role) {
  authpb::User user;
  return verdict != nullptr && verdict->user != nullptr &&
         user.ParseFromString(verdict->user->permissions.account().record()) &&
         std::count(user.roles().begin(), user.roles().end(), role) != 0;
}

CallResult RefuseWithoutSecrets() {
  return RefusePrecondition("this node has no source of secrets, so it cannot sign tokens");
}

}  // namespace

std::optional<CallResult> CheckPasswordsCanGuard(const FrontOptions& options) {
  if (options.security == nullptr || options.security().tls() != admin::v1::TLS_MODE_UNSPECIFIED) {
    return std::nullopt;
  }
  return RefusePrecondition(
      "passwords guard only the port of a keyspace, and anybody could still read it at this node's "
      "other ports; start the nodes with --secret-file or --certs-dir, or with --tls=off if that "
      "is meant");
}

std::string NewKeyspaceSecret(const FrontOptions& options) {
  std::string secret;
  while (secret.size() < 32) kv::AppendFixed64(options.secret_number(), &secret);
  return secret;
}

template <typename Response>
CallResult UserService::Answer(const KeyspaceCall& call, const storage::v1::KeyspaceState& state,
                               Response response) const {
  keyspaces_->FillHeader(call.keyspace, state.revision(), response.mutable_header());
  return OkResult(response);
}

// A login needs no command. If the password changes meanwhile, the token is void from its start.
Task<CallResult> UserService::Authenticate(KeyspaceCall call,
                                           etcdserverpb::AuthenticateRequest request) {
  UserLookups::Question question;
  question.keyspace = call.keyspace;
  question.user = request.name().substr(0, kLoginNameBytesMax);
  const UserLookups::Reply reply =
      co_await keyspaces_->etcd_users().lookups().Ask(std::move(question), call.deadline);
  if (reply.error.has_value()) co_return *reply.error;
  const FoundUser& found = *reply.message;
  // Whom a secured cluster does not know yet, it tells nothing about the keyspace.
  const bool is_unauthenticated = call.etcd_user != nullptr && call.etcd_user->needs_user;
  constexpr auto kLoading = storage::v1::KEYSPACE_REFUSAL_LOADING;
  if (found.state.loading() && !is_unauthenticated) co_return EtcdRefusal(kLoading);
  if (!found.state.authenticates() && !is_unauthenticated)
    co_return EtcdRefusal(EtcdError::kAuthNotEnabled);
  authpb::User user;
  if (!found.exists() || !user.ParseFromString(found.permissions.account().record())) {
    co_return EtcdRefusal(EtcdError::kAuthFailed);
  }
  if (user.options().no_password()) {
    co_return EtcdRefusal(is_unauthenticated ? EtcdError::kAuthFailed : EtcdError::kNoPasswordUser);
  }
  if (options_->secret_number == nullptr) co_return RefuseWithoutSecrets();
  const std::optional<CallResult> refusal =
      co_await passwords_.Check(std::move(*request.mutable_password()), user.password(),
                                found.permissions.secret(), call.deadline);
  if (refusal.has_value()) co_return *refusal;
  if (found.state.loading()) co_return EtcdRefusal(kLoading);
  if (call.etcd_user != nullptr && call.etcd_user->on_recognized)
    call.etcd_user->on_recognized(user.name());
  const KeyspaceToken token{options_->secret_number() | 1, store_->ClockVersion(now()) >> 16,
                            user.name()};
  etcdserverpb::AuthenticateResponse response;
  response.set_token(
      token.Sign(found.permissions.secret(), found.permissions.account().password_changed()));
  co_return Answer(call, found.state, std::move(response));
}

Task<CallResult> UserService::AuthStatus(KeyspaceCall call,
                                         etcdserverpb::AuthStatusRequest /*request*/) {
  const KeyspaceReadReply reply =
      co_await keyspaces_->Read(call.keyspace, storage::v1::KeyspaceRead(),
                                EtcdStepDeadline(now(), call.deadline), call.deadline);
  if (reply.error.has_value()) co_return *reply.error;
  const storage::v1::KeyspaceState& state = reply.message.state();
  etcdserverpb::AuthStatusResponse response;
  response.set_enabled(state.authenticates());
  response.set_authrevision(state.users_revision() + 1);
  co_return Answer(call, state, std::move(response));
}

std::optional<CallResult> UserService::CheckManager(const KeyspaceCall& call) const {
  const auto error =
      keyspaces_->CheckAdministrator(call.id, call.collection, ClusterPermission::kAdmin);
  if (error.has_value()) return EtcdRefusal(*error);
  const EtcdUserVerdict* const etcd_user = keyspaces_->etcd_users().VerdictOf(call.id);
  if (etcd_user == nullptr || etcd_user->is_root() || options_->security == nullptr ||
      options_->security().tls() != admin::v1::TLS_MODE_REQUIRED) {
    return std::nullopt;
  }
  return EtcdRefusal(EtcdError::kPermissionDenied,
                     "in a secured cluster, only one of its admins may manage a keyspace's users "
                     "until their authentication is enabled: log in as such an admin");
}

Task<CallResult> UserService::Make(const KeyspaceCall* call, Change change,
                                   std::optional<std::string> password) {
  if (std::optional<CallResult> refusal = CheckManager(*call)) co_return *std::move(refusal);
  if (const auto error = CheckFormOfUsersChange(change)) co_return EtcdRefusal(*error);
  if (change.ByteSizeLong() > call->collection.options().keyspace().request_bytes_max()) {
    co_return EtcdRefusal(EtcdError::kRequestTooLarge);
  }
  if (password.has_value()) {
    const RefusalOr<std::string> hash = co_await passwords_.Hash(*password, call->deadline);
    if (!hash.ok()) co_return hash.refusal;
    change.set_password_hash(*hash);
  }
  *change.mutable_caller() = keyspaces_->CallerOf(call->id, call->collection);
  change.mutable_caller()->clear_writable();
  const KeyspaceWriteReply reply = co_await keyspaces_->Write(
      call->keyspace, kv::Operation::kKeyspaceUsers, absl::Cord(change.SerializeAsString()),
      EtcdStepDeadline(now(), call->deadline), call->deadline);
  if (reply.error.has_value()) co_return *reply.error;
  // The responses of all changes have the same one field.
  co_return Answer(*call, reply.message.state(), etcdserverpb::AuthEnableResponse());
}

Task<CallResult> UserService::AuthEnable(KeyspaceCall call,
                                         etcdserverpb::AuthEnableRequest /*request*/) {
  if (options_->secret_number == nullptr) co_return RefuseWithoutSecrets();
  if (std::optional<CallResult> open = CheckPasswordsCanGuard(*options_))
    co_return *std::move(open);
  Change change = NewUsersChange(Change::KIND_AUTH_ENABLE, "", "");
  change.set_secret(NewKeyspaceSecret(*options_));
  co_return co_await Make(&call, std::move(change));
}

Task<CallResult> UserService::AuthDisable(KeyspaceCall call,
                                          etcdserverpb::AuthDisableRequest /*request*/) {
  co_return co_await Make(&call, NewUsersChange(Change::KIND_AUTH_DISABLE, "", ""));
}

// As in etcd, this call ignores `hashedPassword`.
Task<CallResult> UserService::UserAdd(KeyspaceCall call, etcdserverpb::AuthUserAddRequest request) {
  Change change = NewUsersChange(Change::KIND_USER_ADD, request.name(), "");
  change.set_no_password(request.options().no_password());
  std::optional<std::string> password;
  if (!change.no_password()) password = request.password();
  co_return co_await Make(&call, std::move(change), std::move(password));
}

Task<CallResult> UserService::UserDelete(KeyspaceCall call,
                                         etcdserverpb::AuthUserDeleteRequest request) {
  co_return co_await Make(&call, NewUsersChange(Change::KIND_USER_DELETE, request.name(), ""));
}

Task<CallResult> UserService::UserChangePassword(
    KeyspaceCall call, etcdserverpb::AuthUserChangePasswordRequest request) {
  Change change = NewUsersChange(Change::KIND_USER_CHANGE_PASSWORD, request.name(), "");
  std::optional<std::string> password;
  if (!request.password().empty()) {
    password = request.password();
  } else if (!absl::Base64Unescape(request.hashedpassword(), change.mutable_password_hash())) {
    change.set_no_password(true);
  }
  co_return co_await Make(&call, std::move(change), std::move(password));
}

Task<CallResult> UserService::UserGrantRole(KeyspaceCall call,
                                            etcdserverpb::AuthUserGrantRoleRequest request) {
  co_return co_await Make(
      &call, NewUsersChange(Change::KIND_USER_GRANT_ROLE, request.user(), request.role()));
}

Task<CallResult> UserService::UserRevokeRole(KeyspaceCall call,
                                             etcdserverpb::AuthUserRevokeRoleRequest request) {
  co_return co_await Make(
      &call, NewUsersChange(Change::KIND_USER_REVOKE_ROLE, request.name(), request.role()));
}

Task<CallResult> UserService::RoleAdd(KeyspaceCall call, etcdserverpb::AuthRoleAddRequest request) {
  co_return co_await Make(&call, NewUsersChange(Change::KIND_ROLE_ADD, "", request.name()));
}

Task<CallResult> UserService::RoleDelete(KeyspaceCall call,
                                         etcdserverpb::AuthRoleDeleteRequest request) {
  co_return co_await Make(&call, NewUsersChange(Change::KIND_ROLE_DELETE, "", request.role()));
}

Task<CallResult> UserService::RoleGrantPermission(
    KeyspaceCall call, etcdserverpb::AuthRoleGrantPermissionRequest request) {
  if (!IsValidPermission(request.perm())) {
    co_return CheckManager(call).value_or(EtcdRefusal(
        request.has_perm() ? EtcdError::kInvalidAuthManagement : EtcdError::kPermissionNotGiven));
  }
  Change change = NewUsersChange(Change::KIND_ROLE_GRANT_PERMISSION, "", request.name());
  change.set_permission(request.perm().SerializeAsString());
  co_return co_await Make(&call, std::move(change));
}

Task<CallResult> UserService::RoleRevokePermission(
    KeyspaceCall call, etcdserverpb::AuthRoleRevokePermissionRequest request) {
  authpb::Permission permission;
  permission.set_key(request.key());
  permission.set_range_end(request.range_end());
  Change change = NewUsersChange(Change::KIND_ROLE_REVOKE_PERMISSION, "", request.role());
  change.set_permission(permission.SerializeAsString());
  co_return co_await Make(&call, std::move(change));
}

Task<KeyspaceReadReply> UserService::Read(const KeyspaceCall* call, KeyspaceUsersRead::Kind kind,
                                          std::string name) {
  storage::v1::KeyspaceRead read;
  read.mutable_users()->set_kind(kind);
  read.mutable_users()->set_name(std::move(name));
  keyspaces_->NameEtcdUser(call->id, &read);
  KeyspaceReadReply reply = co_await keyspaces_->Read(
      call->keyspace, std::move(read), EtcdStepDeadline(now(), call->deadline), call->deadline);
  if (reply.message.state().loading()) {
    reply.error = EtcdRefusal(storage::v1::KEYSPACE_REFUSAL_LOADING);
  }
  co_return std::move(reply);
}

// Everybody may ask about himself and his roles.
Task<CallResult> UserService::UserGet(KeyspaceCall call, etcdserverpb::AuthUserGetRequest request) {
  const EtcdUserVerdict* const etcd_user = keyspaces_->etcd_users().VerdictOf(call.id);
  if (etcd_user == nullptr || etcd_user->name.empty() || etcd_user->name != request.name()) {
    if (std::optional<CallResult> refusal = CheckManager(call)) co_return *std::move(refusal);
  }
  const KeyspaceReadReply reply =
      co_await Read(&call, KeyspaceUsersRead::KIND_USER, request.name());
  if (reply.error.has_value()) co_return *reply.error;
  authpb::User user;
  if (reply.message.records().empty() || !user.ParseFromString(reply.message.records(0))) {
    co_return EtcdRefusal(EtcdError::kUserNotFound);
  }
  etcdserverpb::AuthUserGetResponse response;
  *response.mutable_roles() = user.roles();
  co_return Answer(call, reply.message.state(), std::move(response));
}

Task<CallResult> UserService::RoleGet(KeyspaceCall call, etcdserverpb::AuthRoleGetRequest request) {
  if (!EtcdUserHasRole(keyspaces_->etcd_users().VerdictOf(call.id), request.role())) {
    if (std::optional<CallResult> refusal = CheckManager(call)) co_return *std::move(refusal);
  }
  const KeyspaceReadReply reply =
      co_await Read(&call, KeyspaceUsersRead::KIND_ROLE, request.role());
  if (reply.error.has_value()) co_return *reply.error;
  authpb::Role role;
  if (reply.message.records().empty() || !role.ParseFromString(reply.message.records(0))) {
    co_return EtcdRefusal(EtcdError::kRoleNotFound);
  }
  etcdserverpb::AuthRoleGetResponse response;
  if (role.name() == "root") {
    authpb::Permission* const everything = response.add_perm();
    everything->set_permtype(authpb::Permission::READWRITE);
    everything->set_range_end(std::string(1, '\0'));
  } else {
    *response.mutable_perm() = role.keypermission();
  }
  co_return Answer(call, reply.message.state(), std::move(response));
}

Task<CallResult> UserService::UserList(KeyspaceCall call,
                                       etcdserverpb::AuthUserListRequest /*request*/) {
  co_return co_await ListNames(&call, KeyspaceUsersRead::KIND_USERS);
}

Task<CallResult> UserService::RoleList(KeyspaceCall call,
                                       etcdserverpb::AuthRoleListRequest /*request*/) {
  co_return co_await ListNames(&call, KeyspaceUsersRead::KIND_ROLES);
}

// Both kinds of records have their name in the same field, and both responses have the same form.
Task<CallResult> UserService::ListNames(const KeyspaceCall* call, KeyspaceUsersRead::Kind kind) {
  if (std::optional<CallResult> refusal = CheckManager(*call)) co_return *std::move(refusal);
  static_assert(int{authpb::User::kNameFieldNumber} == int{authpb::Role::kNameFieldNumber});
  etcdserverpb::AuthUserListResponse response;
  std::string start;
  while (true) {
    const KeyspaceReadReply page = co_await Read(call, kind, start);
    if (page.error.has_value()) co_return *page.error;
    for (const std::string& record : page.message.records()) {
      response.add_users(std::string(api::FindBytes(record, authpb::User::kNameFieldNumber)));
    }
    if (!page.message.more()) co_return Answer(*call, page.message.state(), std::move(response));
    start = page.message.resume_key();
  }
}

}  // namespace rasputin::server
