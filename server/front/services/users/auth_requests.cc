// See auth_requests.h.

#include "server/front/services/users/auth_requests.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "api/identity/identity.h"
#include "api/identity/names.h"
#include "api/identity/token.h"
#include "api/route/prefix.h"
#include "range/meta/access_keys.h"

namespace rasputin::server {
namespace {

using absl::InvalidArgumentError;
using range::AccessKind;
using storage::v1::AccessListQuery;

constexpr size_t kCollectionBytesMax = 128;
constexpr size_t kSecretHashBytes = 32;
// The bound just behind the longest key has one byte more than that key.
constexpr size_t kBoundBytesMax = (8 << 10) + 1;

absl::Status CheckLimit(absl::string_view what, uint64_t actual, absl::string_view unit,
                        uint64_t limit) {
  if (actual <= limit) return absl::OkStatus();
  return InvalidArgumentError(
      absl::StrCat(what, " has ", actual, " ", unit, "; at most ", limit, " are allowed"));
}

absl::Status CheckUserName(const std::string& name) {
  if (name != api::kRootUser) return api::CheckName("user", name);
  return InvalidArgumentError(
      "root always has all rights, and has no record and no tokens: use its certificate, or name "
      "another user");
}

absl::Status CheckPattern(absl::string_view pattern) {
  if (pattern.empty()) {
    return InvalidArgumentError("the collection is missing; name one, or `*` for all");
  }
  absl::ConsumeSuffix(&pattern, "*");
  for (const char c : pattern) {
    if (absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '_' || c == '.')
      continue;
    return InvalidArgumentError(
        "the name of a collection consists of a-z, A-Z, 0-9, '-', '_' and '.', and `*` may stand "
        "only at its end");
  }
  return CheckLimit("the name of the collection", pattern.size(), "bytes", kCollectionBytesMax);
}

// Permissions are judged by the bounds alone, so a stored prefix would grant the whole collection.
absl::Status ExpandGrantPrefix(type::v1::Grant* grant) {
  if (grant->prefix().empty()) return absl::OkStatus();
  if (!grant->start().empty() || !grant->end().empty()) {
    return InvalidArgumentError(
        "`prefix` is combined with `start` or `end`; give either the prefix or the bounds");
  }
  grant->set_start(grant->prefix());
  grant->set_end(api::EndOfPrefix(grant->prefix()));
  grant->clear_prefix();
  return absl::OkStatus();
}

absl::Status CheckGrant(const type::v1::Grant& grant) {
  const size_t bound_bytes = std::max(grant.start().size(), grant.end().size());
  switch (grant.action()) {
    case type::v1::ACTION_READ:
    case type::v1::ACTION_WRITE: {
      if (!grant.end().empty() && grant.end() <= grant.start()) {
        return InvalidArgumentError("the interval is empty; its end must lie behind its start");
      }
      absl::Status status = CheckPattern(grant.collection());
      status.Update(CheckLimit("a bound", bound_bytes, "bytes", kBoundBytesMax));
      return status;
    }
    case type::v1::ACTION_MANAGE:
      if (bound_bytes == 0) return CheckPattern(grant.collection());
      return InvalidArgumentError("manage applies to whole collections; leave out the keys");
    case type::v1::ACTION_INSPECT:
    case type::v1::ACTION_OPERATE:
    case type::v1::ACTION_ADMIN:
      if (bound_bytes == 0 && grant.collection().empty()) return absl::OkStatus();
      return InvalidArgumentError(
          "inspect, operate and admin apply to the whole cluster; leave out collection and keys");
    default:
      return InvalidArgumentError(
          "the action must be read, write, manage, inspect, operate or admin");
  }
}

// Returns the user whose tokens a request means. The answer does not depend on who exists.
absl::StatusOr<std::string> OwnerOf(const std::string& named, const Caller& caller) {
  if (named.empty() || named == caller.user) return caller.user;
  if (caller.is_admin) return named;
  return absl::PermissionDeniedError(absl::StrCat(
      "user ", caller.user, " may not act on the tokens of others; that needs the right admin"));
}

// The change deletes the entry, unless a record is added to it.
AuthChange ChangeOf(AccessKind kind, const std::string& name) {
  AuthChange change;
  change.command.mutable_entry()->set_key(range::AccessKey(kind, name));
  return change;
}

absl::StatusOr<AccessListQuery> QueryOf(AccessKind kind, const std::string& after,
                                        const std::string& name) {
  absl::Status status = CheckLimit("`after`", after.size(), "bytes", api::kNameBytesMax);
  if (!name.empty()) {
    status.Update(api::CheckName(kind == AccessKind::kRole ? "role" : "user", name));
  }
  if (!status.ok()) return status;
  AccessListQuery query;
  query.set_after_key(range::AccessKey(kind, after));
  query.set_name(name);
  return query;
}

absl::Status NeedsAdmin(const Caller& caller) {
  return absl::PermissionDeniedError(absl::StrCat(
      "user ", caller.user, " may not save or restore tokens; that needs the right admin"));
}

// An administrator can make a token for any user, so entering a saved one gives him nothing more.
absl::StatusOr<AuthChange> RestoreToken(const auth::v1::CreateTokenRequest& request,
                                        const Caller& caller) {
  if (!caller.is_admin) return NeedsAdmin(caller);
  if (!request.user().empty() || request.lifetime_seconds() != 0) {
    return InvalidArgumentError("a saved token has its own user and expiry; leave out the others");
  }
  const auth::v1::SavedToken& saved = request.saved();
  const std::string& parent = saved.parent_id();
  if (!api::IsTokenId(saved.token().id()) || saved.secret_hash().size() != kSecretHashBytes ||
      saved.token().expires_at_seconds() == 0 ||
      !(parent.empty() || api::IsTokenId(parent) || api::IsKeyId(parent))) {
    return InvalidArgumentError("the saved token is malformed; pass it as ListTokens has shown it");
  }
  if (absl::Status status = CheckUserName(saved.token().user()); !status.ok()) return status;
  AuthChange change = ChangeOf(AccessKind::kToken, saved.token().id());
  storage::v1::TokenRecord* record = change.command.mutable_entry()->mutable_token();
  *record->mutable_token() = saved.token();
  record->set_secret_hash(saved.secret_hash());
  record->set_parent_id(parent);
  return change;
}

}  // namespace

absl::StatusOr<AuthChange> ToChange(const auth::v1::PutRoleRequest& request, const AuthContext&) {
  absl::Status status = api::CheckName("role", request.role().name());
  status.Update(
      CheckLimit("the role", request.role().grants().size(), "grants", kGrantsPerRoleMax));
  if (!status.ok()) return status;
  type::v1::Role role = request.role();
  for (int i = 0; i < role.grants_size(); ++i) {
    status = ExpandGrantPrefix(role.mutable_grants(i));
    status.Update(CheckGrant(role.grants(i)));
    if (status.ok()) continue;
    return InvalidArgumentError(absl::StrCat("grant ", i + 1, ": ", status.message()));
  }
  status = CheckLimit("the role", role.ByteSizeLong(), "bytes", kRoleBytesMax);
  if (!status.ok()) return status;
  AuthChange change = ChangeOf(AccessKind::kRole, role.name());
  *change.command.mutable_entry()->mutable_role() = role;
  if (request.has_expected_revision()) {
    change.command.set_expected_revision(request.expected_revision());
  }
  return change;
}

absl::StatusOr<AuthChange> ToChange(const auth::v1::DeleteRoleRequest& request,
                                    const AuthContext&) {
  if (absl::Status status = api::CheckName("role", request.name()); !status.ok()) return status;
  return ChangeOf(AccessKind::kRole, request.name());
}

absl::StatusOr<AuthChange> ToChange(const auth::v1::PutUserRequest& request,
                                    const AuthContext& context) {
  const type::v1::User& user = request.user();
  absl::Status status = CheckUserName(user.name());
  status.Update(CheckLimit("the user", user.roles().size(), "roles", kRolesPerUserMax));
  if (!status.ok()) return status;
  AuthChange change = ChangeOf(AccessKind::kUser, user.name());
  storage::v1::UserRecord* record = change.command.mutable_entry()->mutable_user();
  record->mutable_user()->set_name(user.name());
  if (user.has_limit()) *record->mutable_user()->mutable_limit() = user.limit();
  std::set<std::string> distinct;
  for (const std::string& role : user.roles()) {
    if (status = api::CheckName("role", role); !status.ok()) return status;
    if (distinct.insert(role).second) record->mutable_user()->add_roles(role);
  }
  // Callers without a record have the mask 0.
  record->set_client_id_mask(std::max<uint64_t>(context.options.secret_number(), 1));
  if (request.has_expected_revision()) {
    change.command.set_expected_revision(request.expected_revision());
  }
  return change;
}

absl::StatusOr<AuthChange> ToChange(const auth::v1::DeleteUserRequest& request,
                                    const AuthContext&) {
  if (absl::Status status = CheckUserName(request.name()); !status.ok()) return status;
  return ChangeOf(AccessKind::kUser, request.name());
}

absl::StatusOr<AuthChange> ToChange(const auth::v1::CreateTokenRequest& request,
                                    const AuthContext& context) {
  const Caller& caller = context.caller;
  if (request.has_saved()) return RestoreToken(request, caller);
  const absl::StatusOr<std::string> user = OwnerOf(request.user(), caller);
  if (!user.ok()) return user.status();
  const uint64_t lifetime =
      request.lifetime_seconds() == 0 ? kTokenSecondsDefault : request.lifetime_seconds();
  absl::Status status = CheckUserName(*user);
  status.Update(CheckLimit("the lifetime", lifetime, "seconds", kTokenSecondsMax));
  if (!status.ok()) return status;

  FreshToken fresh = context.options.fresh_token();
  AuthChange change = ChangeOf(AccessKind::kToken, fresh.id);
  change.token_text = std::move(fresh.text);
  storage::v1::TokenRecord* record = change.command.mutable_entry()->mutable_token();
  record->set_secret_hash(fresh.secret_hash);
  uint64_t expires_at_seconds = context.now_seconds + lifetime;
  if (!caller.is_admin) {
    // Otherwise a thief could turn a stolen credential into one that outlives it.
    record->set_parent_id(caller.credential_id);
    expires_at_seconds = std::min(expires_at_seconds, caller.expires_at_seconds);
  }
  type::v1::Token* token = record->mutable_token();
  token->set_id(fresh.id);
  token->set_user(*user);
  token->set_created_at_seconds(context.now_seconds);
  token->set_expires_at_seconds(expires_at_seconds);
  return change;
}

absl::StatusOr<AuthChange> ToChange(const auth::v1::DeleteTokenRequest& request,
                                    const AuthContext& context) {
  if (!api::IsTokenId(request.id())) {
    return InvalidArgumentError(
        "the id of a token is the 16 lower-case hexadecimal digits behind `rsp_`; see `rasputin "
        "token ls`");
  }
  AuthChange change = ChangeOf(AccessKind::kToken, request.id());
  if (!context.caller.is_admin) change.command.set_owner(context.caller.user);
  return change;
}

absl::StatusOr<AuthChange> ToChange(const auth::v1::RefuseCertificateRequest& request,
                                    const AuthContext& context) {
  const type::v1::RefusedCertificate& refused = request.certificate();
  if (!api::IsKeyId(refused.key_id())) {
    return InvalidArgumentError(
        "a key id has 64 lower-case hexadecimal digits; `rasputin certs show` prints it");
  }
  absl::Status status = CheckLimit("the note", refused.note().size(), "bytes", kNoteBytesMax);
  if (!status.ok()) return status;
  // In Kubernetes all nodes share one key. Refusing it would stop the cluster, and so the undo too.
  const auto& own_key_id = context.options.own_key_id;
  if (!request.undo() && own_key_id != nullptr && own_key_id() == refused.key_id()) {
    return absl::FailedPreconditionError(
        "this node still uses that key, and would be cut off; renew its certificate first, or ask "
        "a node that has another key");
  }
  AuthChange change = ChangeOf(AccessKind::kRefused, refused.key_id());
  if (!request.undo()) *change.command.mutable_entry()->mutable_refused() = refused;
  return change;
}

absl::StatusOr<AccessListQuery> ToQuery(const auth::v1::ListRolesRequest& request, const Caller&) {
  return QueryOf(AccessKind::kRole, request.after(), request.name());
}

absl::StatusOr<AccessListQuery> ToQuery(const auth::v1::ListUsersRequest& request, const Caller&) {
  return QueryOf(AccessKind::kUser, request.after(), request.name());
}

absl::StatusOr<AccessListQuery> ToQuery(const auth::v1::ListTokensRequest& request,
                                        const Caller& caller) {
  if (caller.is_admin) return QueryOf(AccessKind::kToken, request.after(), request.user());
  if (request.for_backup()) return NeedsAdmin(caller);
  const absl::StatusOr<std::string> user = OwnerOf(request.user(), caller);
  if (!user.ok()) return user.status();
  return QueryOf(AccessKind::kToken, request.after(), *user);
}

absl::StatusOr<AccessListQuery> ToQuery(const auth::v1::ListRefusedCertificatesRequest& request,
                                        const Caller&) {
  return QueryOf(AccessKind::kRefused, request.after(), "");
}

}  // namespace rasputin::server
