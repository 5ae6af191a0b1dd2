// See authenticator.h.

#include "server/front/access/authenticator.h"

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/identity/token.h"
#include "api/restores/unfinished_permissions.h"
#include "rasputin/storage/v1/access.pb.h"
#include "server/front/access/stale_reads.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {
namespace {

// With more accepted credentials than this, all are forgotten and verified again.
constexpr size_t kRememberedMax = 1 << 15;

// Returns the place of ID in rsp_ID_SECRET, without checking any of the text.
absl::string_view UncheckedId(absl::string_view text) { return absl::ClippedSubstr(text, 4, 16); }

absl::Status NoSuchUser(const std::string& user) {
  return absl::UnauthenticatedError(
      absl::StrCat("the cluster has no user ", user,
                   "; an administrator can run `rasputin user create ", user, "`"));
}

Caller Named(const std::string& user, const std::string& credential_id, uint64_t expires_at) {
  Caller caller;
  caller.user = user;
  caller.credential_id = credential_id;
  caller.expires_at_seconds = expires_at;
  return caller;
}

}  // namespace

// The letter case of the scheme does not matter (RFC 9110).
absl::string_view TokenTextOf(const CallCredentials& credentials) {
  constexpr absl::string_view kScheme = "Bearer ";
  const absl::string_view header = credentials.authorization.value_or("");
  if (!absl::StartsWithIgnoreCase(header, kScheme)) {
    return credentials.scheme_optional ? absl::StripAsciiWhitespace(header) : absl::string_view();
  }
  return absl::StripAsciiWhitespace(header.substr(kScheme.size()));
}

absl::string_view TokenIdOf(const CallCredentials& credentials) {
  const auto token = api::ParseToken(TokenTextOf(credentials));
  return token.has_value() ? token->id : absl::string_view();
}

absl::Status NoCopyOfPermissions() {
  return absl::UnavailableError(
      "this node has no copy of the rights yet: it is starting, cannot reach the meta range, or "
      "belongs to no cluster; not executed, ask another node");
}

absl::Status TokenHasExpired() {
  return absl::UnauthenticatedError(
      "the token has expired; get a new one with `rasputin token create`");
}

absl::Status KeyIsRefused() {
  return absl::UnauthenticatedError(
      "the key of the certificate is refused by this cluster; get a new one with `rasputin certs`");
}

Authenticator::Result Authenticator::Authenticate(const CallCredentials& credentials,
                                                  int64_t now_seconds) {
  const bool has_token = credentials.authorization.has_value();
  if (!credentials.encrypted) {
    if (!has_token && options_.admits_plaintext) return anonymous_;
    return absl::UnauthenticatedError(
        has_token ? "a token is refused in plaintext; connect with TLS, and revoke this token, "
                    "because others may have read it"
                  : "this node takes no calls in plaintext; connect with TLS");
  }
  if (credentials.authorization_repeated) {
    return absl::UnauthenticatedError("the call has several headers `authorization`; send one");
  }
  Refresh();
  if (credentials.certificate != nullptr) {
    Result holder = ByCertificate(*credentials.certificate, now_seconds);
    if (!holder.ok() || !has_token) return holder;
  }
  if (has_token) return ByToken(TokenTextOf(credentials), now_seconds);
  return absl::UnauthenticatedError(
      "the call has neither a certificate nor a token; get one with `rasputin credential "
      "create`");
}

bool Authenticator::AwaitsPermissions(const CallCredentials& credentials) const {
  if (!credentials.encrypted || permissions_ == nullptr) return false;
  const absl::string_view token_id = TokenIdOf(credentials);
  if (token_id.empty() && credentials.certificate == nullptr) return false;
  if (permissions_->HasRole(api::kUnfinishedPermissionsRole)) return true;
  if (permissions_->FindToken(token_id) != nullptr) return false;
  const auto& users = permissions_->book().users();
  return std::all_of(users.begin(), users.end(), [this](const storage::v1::UserRecord& record) {
    const Permissions::User* const user = permissions_->FindUser(record.user().name());
    return user != nullptr && user->grants.Has(type::v1::ACTION_ADMIN);
  });
}

// With a limit of the operator's, Authenticate has already refused every call beyond it.
bool Authenticator::AllowsStaleReads(const Principal& principal, int64_t now_seconds) const {
  if (options_.permissions_age_max_seconds != 0 || !principal.is_user()) return true;
  if (AgeOfCopy(now_seconds) <= kStaleReadSeconds) return true;
  // Root must be able to save data from a node whose cluster is lost.
  return principal.proof() == Principal::Proof::kCertificate &&
         principal.caller().user == api::kRootUser;
}

void Authenticator::Refresh() {
  const uint64_t generation = holder_->generation();
  if (generation == generation_ && by_key_id_.size() + by_token_id_.size() < kRememberedMax) return;
  generation_ = generation;
  permissions_ = holder_->Get();
  by_key_id_.clear();
  by_token_id_.clear();
}

// A clock that was set back must not keep a copy young.
uint64_t Authenticator::AgeOfCopy(int64_t now_seconds) const {
  return static_cast<uint64_t>(std::abs(now_seconds - holder_->confirmed_at_seconds()));
}

absl::Status Authenticator::CheckCopy(int64_t now_seconds) const {
  if (permissions_ == nullptr || holder_->confirmed_at_seconds() < 0) return NoCopyOfPermissions();
  if (options_.permissions_age_max_seconds == 0) return absl::OkStatus();
  if (AgeOfCopy(now_seconds) <= options_.permissions_age_max_seconds) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(
      "this node has not confirmed its copy of the rights with the meta range for more than ",
      options_.permissions_age_max_seconds,
      " s (--rights-age-max-seconds); not executed, ask another node"));
}

Authenticator::Result Authenticator::ByCertificate(const api::Identity& certificate,
                                                   int64_t now_seconds) {
  if (now_seconds >= certificate.expires_at_seconds) {
    return absl::UnauthenticatedError(
        "the certificate has expired; get a new one with `rasputin certs`, and connect again");
  }
  const bool needs_record = !certificate.is_node() && certificate.user != api::kRootUser;
  if (needs_record) {
    if (absl::Status copy = CheckCopy(now_seconds); !copy.ok()) return copy;
  }
  // One key may have several certificates, with other names or dates.
  const auto expires_at = static_cast<uint64_t>(certificate.expires_at_seconds);
  const auto known = by_key_id_.find(certificate.key_id);
  if (known != by_key_id_.end() && known->second->caller().user == certificate.user &&
      known->second->caller().expires_at_seconds == expires_at) {
    return known->second;
  }
  if (permissions_ != nullptr && permissions_->IsRefused(certificate.key_id)) return KeyIsRefused();
  if (needs_record && permissions_->FindUser(certificate.user) == nullptr) {
    return NoSuchUser(certificate.user);
  }
  auto principal = std::make_shared<const Principal>(
      certificate.is_node() ? Principal::Proof::kNode : Principal::Proof::kCertificate,
      Named(certificate.user, certificate.key_id, expires_at), permissions_.get());
  by_key_id_[certificate.key_id] = principal;
  return principal;
}

Authenticator::Result Authenticator::ByToken(absl::string_view text, int64_t now_seconds) {
  if (absl::Status copy = CheckCopy(now_seconds); !copy.ok()) return copy;
  const auto known = by_token_id_.find(UncheckedId(text));
  const bool same =
      known != by_token_id_.end() && api::EqualInConstantTime(known->second.text, text);
  Result holder = same ? Result(known->second.principal) : VerifyToken(text);
  if (holder.ok() && static_cast<uint64_t>(now_seconds) >= (*holder)->caller().expires_at_seconds) {
    return TokenHasExpired();
  }
  return holder;
}

Authenticator::Result Authenticator::VerifyToken(absl::string_view text) {
  const std::optional<api::TokenParts> parts = api::ParseToken(text);
  if (!parts.has_value()) {
    return absl::UnauthenticatedError(
        "the header `authorization` must read `Bearer rsp_ID_SECRET`; send the whole token as it "
        "was made, without quotes");
  }
  const storage::v1::TokenRecord* record = permissions_->FindToken(parts->id);
  if (record == nullptr || !api::SecretMatches(parts->secret, record->secret_hash())) {
    return absl::UnauthenticatedError(
        "the token is unknown, revoked or long expired; get a new one with `rasputin token "
        "create`");
  }
  const type::v1::Token& token = record->token();
  if (token.user() != api::kRootUser && permissions_->FindUser(token.user()) == nullptr) {
    return NoSuchUser(token.user());
  }
  auto principal = std::make_shared<const Principal>(
      Principal::Proof::kToken, Named(token.user(), token.id(), token.expires_at_seconds()),
      permissions_.get());
  by_token_id_[token.id()] = {std::string(text), principal};
  return principal;
}

}  // namespace rasputin::server
