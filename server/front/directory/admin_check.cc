// See admin_check.h. It reads the credential, the user, and then his roles until one has `admin`.

#include "server/front/directory/admin_check.h"

#include <utility>

#include "api/identity/identity.h"
#include "api/identity/token.h"
#include "range/meta/access_keys.h"

namespace rasputin::server {
namespace {

using range::AccessKey;
using range::AccessKind;
using storage::v1::AccessEntry;

// Returns a text that lies below `key` and above all valid keys before it.
std::string JustBefore(std::string key) {
  --key.back();
  return key + '\x7f';
}

// The entry has no record if it does not exist.
Task<AnswerOr<AccessEntry>> ReadAccessEntry(MetaClient* meta, std::string key, Instant deadline) {
  storage::v1::MetaQuery query;
  query.mutable_access()->mutable_list()->set_after_key(JustBefore(key));
  query.set_limit(1);
  const auto result = co_await meta->Query(std::move(query), deadline);
  if (!result.ok()) co_return result;
  const auto& entries = result->access().entries();
  if (entries.empty() || entries[0].key() != key) co_return AccessEntry();
  co_return entries[0];
}

RangeAnswer RefuseRevoked() {
  return RefusedAnswer(
      range::Outcome::kFailedPrecondition,
      "the credential of this call or its right admin was revoked, so nothing was changed; ask "
      "an administrator");
}

}  // namespace

Task<RangeAnswer> CheckAdministrator(Administrator who, Instant deadline, MetaClient* meta) {
  const bool by_token = api::IsTokenId(who.credential_id);
  const AccessKind kind = by_token ? AccessKind::kToken : AccessKind::kRefused;
  const auto credential =
      co_await ReadAccessEntry(meta, AccessKey(kind, who.credential_id), deadline);
  if (!credential.ok()) co_return credential;
  if (by_token ? !credential->has_token() : credential->has_refused()) co_return RefuseRevoked();
  if (who.user == api::kRootUser) co_return RangeAnswer();

  const auto user =
      co_await ReadAccessEntry(meta, AccessKey(AccessKind::kUser, who.user), deadline);
  if (!user.ok()) co_return user;
  const auto& roles = user->user().user().roles();
  for (auto name = roles.rbegin(); name != roles.rend(); ++name) {
    const auto role = co_await ReadAccessEntry(meta, AccessKey(AccessKind::kRole, *name), deadline);
    if (!role.ok()) co_return role;
    for (const type::v1::Grant& grant : role->role().grants()) {
      if (grant.action() == type::v1::ACTION_ADMIN) co_return RangeAnswer();
    }
  }
  co_return RefuseRevoked();
}

}  // namespace rasputin::server
