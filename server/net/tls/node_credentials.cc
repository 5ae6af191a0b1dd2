// Implements node_credentials.h.

#include "server/net/tls/node_credentials.h"

#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/identity/certificate.h"
#include "api/identity/names.h"
#include "api/identity/pem.h"

namespace rasputin::server {
namespace {

// OpenSSL takes any of these that a client proposes first. With P-384, which some systems prefer,
// a handshake takes over 3 ms, and one thread could not make 500 a second.
constexpr char kNodeGroups[] = "X25519:P-256";

}  // namespace

absl::StatusOr<std::shared_ptr<const Credentials>> NodeCredentials::Make(
    const api::CertificateFolder& folder, std::shared_ptr<const api::ClusterSecret> secret) {
  auto made = std::make_shared<NodeCredentials>();
  made->cluster_name_ = folder.identity.value().cluster;
  absl::Status status = made->MakeContext(kNodeGroups);
  if (status.ok()) status = made->ReadAuthorities(folder);
  if (status.ok()) status = made->ReadCertificate(folder, std::move(secret));
  if (!status.ok()) return status;
  return std::shared_ptr<const Credentials>(std::move(made));
}

absl::Status NodeCredentials::ReadAuthorities(const api::CertificateFolder& folder) {
  const absl::StatusOr<Certificates> of_cluster = api::ParseCertificates(folder.authorities_pem);
  if (!of_cluster.ok()) return of_cluster.status();
  cluster_ = Authorities(*of_cluster);
  if (folder.client_authorities_pem.empty()) return absl::OkStatus();
  const absl::StatusOr<Certificates> of_clients =
      api::ParseCertificates(folder.client_authorities_pem);
  if (!of_clients.ok()) return of_clients.status();
  clients_ = Authorities(*of_clients);
  int64_t& first = expiries_[api::kClientAuthoritiesFile] = INT64_MAX;
  for (const api::CertificatePtr& authority : *of_clients) {
    first = std::min(first, api::ExpiresAtSeconds(authority.get()));
  }
  return absl::OkStatus();
}

absl::Status NodeCredentials::ReadCertificate(const api::CertificateFolder& folder,
                                              std::shared_ptr<const api::ClusterSecret> secret) {
  const absl::StatusOr<Certificates> chain = api::ParseCertificates(folder.chain_pem);
  if (!chain.ok()) return chain.status();
  absl::StatusOr<api::KeyPtr> key = api::ParseKey(folder.key_pem);
  if (!key.ok()) return key.status();
  if (!UseCertificate(*chain, key->get())) {
    return absl::InvalidArgumentError(absl::StrCat("tls.crt and tls.key do not serve for TLS (",
                                                   TakeOpenSslError(),
                                                   "); make new ones with `rasputin certs node`"));
  }
  if (secret != nullptr) {
    asked_names_ =
        std::make_unique<AskedNames>(std::move(secret), folder.identity.value(), *std::move(key));
  }
  expiries_[api::kCertificateFile] = folder.identity.value().expires_at_seconds;
  int64_t& signers_expire_at = expiries_[api::kAuthoritiesFile] = INT64_MAX;
  // What fails here would fail at every other node that has the same authorities.
  STACK_OF(X509)* others = nullptr;
  SSL_CTX_get0_chain_certs(context(), &others);
  int error = 0;
  return FindHolder(chain->front().get(), others, /*of_server=*/true, &error, &signers_expire_at)
      .status();
}

std::shared_ptr<X509> NodeCredentials::CertificateFor(absl::string_view asked) const {
  return asked_names_ == nullptr ? nullptr : asked_names_->CertificateFor(asked);
}

bool NodeCredentials::NeedsClientAuthority(const api::Identity& identity) const {
  return clients_.store != nullptr && !identity.is_node() && identity.user != api::kRootUser;
}

absl::StatusOr<Holder> NodeCredentials::Verify(X509* certificate, STACK_OF(X509) * others,
                                               bool of_server, int* error) const {
  int64_t expires_at_seconds = INT64_MAX;
  return FindHolder(certificate, others, of_server, error, &expires_at_seconds);
}

absl::StatusOr<Holder> NodeCredentials::FindHolder(X509* certificate, STACK_OF(X509) * others,
                                                   bool of_server, int* error,
                                                   int64_t* expires_at_seconds) const {
  *error = X509_V_ERR_CERT_REJECTED;
  const absl::StatusOr<api::Identity> identity = api::IdentityOf(certificate);
  if (!identity.ok()) return absl::UnauthenticatedError(identity.status().message());
  const auto refuse = [&identity](absl::string_view why) {
    return absl::UnauthenticatedError(
        absl::StrCat("the certificate of ", api::IdentityUri(*identity), " ", why));
  };
  const bool has_secret = asked_names_ != nullptr;
  if (identity->cluster != cluster_name_) {
    return refuse(absl::StrCat("is of another cluster than ", cluster_name_,
                               "; check the address and ",
                               has_secret ? "--secret-file" : "--certs-dir"));
  }
  const bool of_client = NeedsClientAuthority(*identity);
  const std::string file =
      absl::StrCat("this node's ", of_client ? api::kClientAuthoritiesFile : api::kAuthoritiesFile);
  const absl::StatusOr<Certificates> chain =
      (of_client ? clients_ : cluster_).Verify(certificate, others, of_server, file, error);
  if (!chain.ok() && has_secret && *error != X509_V_ERR_CERT_HAS_EXPIRED &&
      *error != X509_V_ERR_CERT_NOT_YET_VALID) {
    return refuse(
        identity->is_node()
            ? "does not come from this node's secret; give all nodes the same --secret-file"
            : "does not come from this node's secret; give the client that secret, or a credential "
              "from `rasputin credential create`");
  }
  if (!chain.ok()) return refuse(chain.status().message());
  Holder holder;
  holder.identity = *identity;
  holder.identity->signs_own_hosts = has_secret && identity->is_node();
  for (size_t i = 1; i < chain->size(); ++i) {
    const X509* signer = (*chain)[i].get();
    holder.signers.push_back(api::KeyIdOf(signer));
    *expires_at_seconds = std::min(*expires_at_seconds, api::ExpiresAtSeconds(signer));
  }
  if (!VouchesFor(holder)) {
    return refuse(
        "comes from an authority of client-ca.crt, which can make neither nodes nor root; have an "
        "authority of ca.crt sign it");
  }
  return holder;
}

bool NodeCredentials::VouchesFor(const Holder& holder) const {
  const Authorities& trusted = NeedsClientAuthority(holder.identity.value()) ? clients_ : cluster_;
  for (const std::string& signer : holder.signers) {
    if (trusted.key_ids.count(signer) > 0) return true;
    // The clients' authority makes no node, even if an authority of ca.crt has signed it.
    if (clients_.key_ids.count(signer) > 0) return false;
  }
  return false;
}

}  // namespace rasputin::server
