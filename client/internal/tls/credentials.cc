// See credentials.h.

#include "client/internal/tls/credentials.h"

#include <algorithm>
#include <ctime>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/identity/certificate.h"
#include "api/identity/cluster_secret.h"
#include "api/identity/hosts.h"
#include "api/identity/names.h"
#include "api/identity/secret_file.h"

namespace rasputin::client {
namespace {

constexpr absl::string_view kTokenPrefix = "rsp_";
// A name that merely begins like a token has fewer digits. A token has 80.
constexpr size_t kTokenDigitsMin = 20;

bool HoldsToken(const std::string& path) { return HideTokens(path) != path; }

absl::StatusOr<api::CertificateFolder> RootOfSecret(const std::string& secret_file) {
  const absl::StatusOr<api::ClusterSecret> secret = api::ClusterSecret::Read(secret_file);
  if (absl::IsPermissionDenied(secret.status())) {
    return absl::PermissionDeniedError(
        absl::StrCat("this user may not read the secret in ", secret_file,
                     "; use sudo, or have an operator run `rasputin credential create` for you"));
  }
  if (!secret.ok()) return secret.status();
  api::Identity root;
  root.user = api::kRootUser;
  return secret->Issue(root, api::ClusterSecret::OwnValidity(std::time(nullptr)));
}

}  // namespace

absl::StatusOr<Credentials> ReadCredentials(const std::string& certs_dir,
                                            const std::string& token_file,
                                            const std::string& secret_file) {
  // The secret part of a token has the form of a key id.
  if (HoldsToken(certs_dir) || HoldsToken(token_file) || HoldsToken(secret_file) ||
      api::IsKeyId(token_file)) {
    return absl::InvalidArgumentError(
        "a token stands where a path belongs; save it in a file that only you can read, and name "
        "that file with --token-file");
  }
  Credentials credentials;
  if (certs_dir.empty() && secret_file.empty()) {
    if (token_file.empty()) return credentials;
    return absl::InvalidArgumentError(
        "a token is never sent in plaintext; name a folder that holds the cluster's ca.crt with "
        "--certs-dir");
  }
  auto folder = certs_dir.empty() ? RootOfSecret(secret_file)
                                  : api::ReadCertificateFolder(certs_dir, api::FolderUse::kClient,
                                                               std::time(nullptr));
  if (!folder.ok()) return folder.status();
  credentials.certs_dir = certs_dir;
  if (certs_dir.empty()) credentials.secret_file = secret_file;
  credentials.token_file = token_file;
  credentials.folder = *std::move(folder);
  if (token_file.empty()) return credentials;
  absl::StatusOr<std::string> token = api::ReadTokenFile(token_file);
  if (!token.ok()) return token.status();
  credentials.token = *std::move(token);
  return credentials;
}

absl::Status CheckServer(const Credentials& credentials, const x509_st* certificate,
                         const std::string& host) {
  const absl::StatusOr<api::Identity> server = api::IdentityOf(certificate);
  if (!server.ok() || !server->is_node()) {
    return absl::UnauthenticatedError(
        "shows a certificate that is not a node's; check the address, or give the node one from "
        "`rasputin certs node`");
  }
  const auto& own = credentials.folder.identity;
  if (own.has_value() && own->cluster != server->cluster) {
    return absl::UnauthenticatedError(
        absl::StrCat("belongs to the cluster ", server->cluster, ", but ", credentials.certs_dir,
                     credentials.secret_file, " is for the cluster ", own->cluster,
                     "; check the address, --certs-dir and --secret-file"));
  }
  if (api::CoversHost(*server, host)) return absl::OkStatus();
  return absl::UnauthenticatedError(
      absl::StrCat("has a certificate for ", absl::StrJoin(server->hosts, ", "), ", not for ", host,
                   "; call it by a name that it has, or add this one to the node's --tls-hosts or, "
                   "if it has --certs-dir, with `rasputin certs node`"));
}

std::string ExpiryWarning(const Credentials& credentials, int64_t now_seconds) {
  const auto& own = credentials.folder.identity;
  if (!own.has_value()) return "";
  const int64_t end = own->expires_at_seconds;
  if (end - now_seconds > api::kExpiryWarningSeconds) return "";
  const auto chain = api::ParseCertificates(credentials.folder.chain_pem);
  if (!chain.ok() || end - now_seconds > (end - api::ValidFromSeconds(chain->front().get())) / 4)
    return "";
  return absl::StrCat("the certificate in ", credentials.certs_dir, " is valid only until ",
                      api::DateText(end), "; get a new one, for example with `rasputin certs ",
                      own->is_node() ? "node HOST" : "user " + own->user, " --renew`");
}

std::string HideTokens(absl::string_view text) {
  std::string hidden;
  while (!text.empty()) {
    size_t length = 0;
    if (absl::StartsWithIgnoreCase(text, kTokenPrefix)) {
      length = std::min(text.size(),
                        text.find_first_not_of("0123456789abcdefABCDEF_", kTokenPrefix.size()));
    }
    const bool is_token = length >= kTokenPrefix.size() + kTokenDigitsMin;
    absl::StrAppend(&hidden, is_token ? "(a token)" : text.substr(0, 1));
    text.remove_prefix(is_token ? length : 1);
  }
  return hidden;
}

}  // namespace rasputin::client
