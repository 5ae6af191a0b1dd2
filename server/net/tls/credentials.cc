// Implements credentials.h, and holds the settings of TLS.

#include "server/net/tls/credentials.h"

#include <glog/logging.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/identity/certificate.h"
#include "client/identity/names.h"
#include "client/identity/pem.h"

namespace rasputin::server {
namespace {

constexpr char kTls13Ciphers[] =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr char kTls12Ciphers[] = "ECDHE+AES128+AESGCM:ECDHE+AESGCM:ECDHE+CHACHA20";
// OpenSSL takes any of these that a client proposes first. With P-384, which some systems prefer,
// a handshake takes over 3 ms, and one thread could not make 500 a second.
constexpr char kGroups[] = "X25519:P-256";
constexpr unsigned char kHttp2[] = {2, 'h', '2'};
constexpr unsigned char kEitherHttp[] = {2, 'h', '2', 8, 'h', 't', 't', 'p', '/', '1', '.', '1'};
// This level refuses SHA-1, and RSA below 2,048 bits.
constexpr int kSecurityLevel = 2;
constexpr int kChainBytesMax = 48 << 10;
constexpr int kIntermediatesMax = 8;

int SelectHttpVersion(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                      const unsigned char* offered, unsigned int offered_size, void*) {
  const bool either = static_cast<CertificateVerifier*>(SSL_get_app_data(ssl))->TakesHttp1();
  const int result =
      SSL_select_next_proto(const_cast<unsigned char**>(chosen), chosen_size, kEitherHttp,
                            either ? sizeof(kEitherHttp) : sizeof(kHttp2), offered, offered_size);
  return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

int AskVerifier(X509_STORE_CTX* check, void*) {
  auto* ssl =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* verifier = static_cast<CertificateVerifier*>(SSL_get_app_data(ssl));
  const int error =
      verifier->Verify(X509_STORE_CTX_get0_cert(check), X509_STORE_CTX_get0_untrusted(check));
  X509_STORE_CTX_set_error(check, error);
  return error == X509_V_OK ? 1 : 0;
}

bool Configure(SSL_CTX* context) {
  SSL_CTX_set_security_level(context, kSecurityLevel);
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET |
                                   SSL_OP_CIPHER_SERVER_PREFERENCE);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  // A resumed session would skip the check of the certificate.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_max_cert_list(context, kChainBytesMax);
  SSL_CTX_set_cert_verify_callback(context, AskVerifier, nullptr);
  SSL_CTX_set_alpn_select_cb(context, SelectHttpVersion, nullptr);
  return SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) == 1 &&
         SSL_CTX_set_ciphersuites(context, kTls13Ciphers) == 1 &&
         SSL_CTX_set_cipher_list(context, kTls12Ciphers) == 1 &&
         SSL_CTX_set1_groups_list(context, kGroups) == 1 &&
         SSL_CTX_set_alpn_protos(context, kHttp2, sizeof(kHttp2)) == 0;  // Here 0 is success.
}

std::string ExplainChainError(X509_STORE_CTX* check, const char* file) {
  const int error = X509_STORE_CTX_get_error(check);
  const X509* culprit = X509_STORE_CTX_get_current_cert(check);
  const char* whose = X509_STORE_CTX_get_error_depth(check) > 0 ? "has an authority that " : "";
  if (error == X509_V_ERR_CERT_HAS_EXPIRED) {
    return absl::StrCat(whose, "expired on ", client::DateText(client::ExpiresAtSeconds(culprit)),
                        "; replace it");
  }
  if (error == X509_V_ERR_CERT_NOT_YET_VALID) {
    return absl::StrCat(whose, "is not valid before ",
                        client::DateText(client::ValidFromSeconds(culprit)), "; check the clocks");
  }
  return absl::StrCat("is not accepted under this node's ", file, " (",
                      X509_verify_cert_error_string(error),
                      "); add its authority there, or replace the certificate");
}

}  // namespace

std::string TakeOpenSslError() {
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "OpenSSL names no cause";
}

absl::StatusOr<std::shared_ptr<const Credentials>> Credentials::Make(
    const client::CertificateFolder& folder) {
  auto made = std::make_shared<Credentials>();
  made->identity_ = folder.identity.value();
  ERR_clear_error();
  made->context_.reset(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  if (made->context_ == nullptr || !Configure(made->context())) {
    return absl::InternalError(absl::StrCat("TLS cannot be set up (", TakeOpenSslError(),
                                            "); check the system's openssl.cnf"));
  }
  absl::Status status = ReadAuthorities(folder.authorities_pem, &made->cluster_);
  if (status.ok() && !folder.client_authorities_pem.empty()) {
    status = ReadAuthorities(folder.client_authorities_pem, &made->clients_);
    made->expiries_[client::kClientAuthoritiesFile] = made->clients_.first_expires_at_seconds;
  }
  if (status.ok()) status = made->UseCertificate(folder);
  if (!status.ok()) return status;
  return std::shared_ptr<const Credentials>(std::move(made));
}

absl::Status Credentials::ReadAuthorities(const std::string& pem, Authorities* into) {
  const auto certificates = client::ParseCertificates(pem);
  if (!certificates.ok()) return certificates.status();
  into->store.reset(X509_STORE_new(), X509_STORE_free);
  CHECK(into->store != nullptr);
  for (const client::CertificatePtr& certificate : *certificates) {
    CHECK_EQ(X509_STORE_add_cert(into->store.get(), certificate.get()), 1);
    into->key_ids.insert(client::KeyIdOf(certificate.get()));
    into->first_expires_at_seconds =
        std::min(into->first_expires_at_seconds, client::ExpiresAtSeconds(certificate.get()));
  }
  return absl::OkStatus();
}

absl::Status Credentials::UseCertificate(const client::CertificateFolder& folder) {
  const auto chain = client::ParseCertificates(folder.chain_pem);
  if (!chain.ok()) return chain.status();
  const absl::StatusOr<client::KeyPtr> key = client::ParseKey(folder.key_pem);
  if (!key.ok()) return key.status();
  X509* const own = chain->front().get();
  bool taken = SSL_CTX_use_cert_and_key(context(), own, key->get(), nullptr, 1) == 1;
  for (size_t i = 1; taken && i < chain->size(); ++i) {
    taken = SSL_CTX_add1_chain_cert(context(), (*chain)[i].get()) == 1;
  }
  if (!taken) {
    return absl::InvalidArgumentError(absl::StrCat("tls.crt and tls.key do not serve for TLS (",
                                                   TakeOpenSslError(),
                                                   "); make new ones with `rasputin certs node`"));
  }
  // What fails here would fail at every other node that has the same authorities.
  STACK_OF(X509)* others = nullptr;
  SSL_CTX_get0_chain_certs(context(), &others);
  int error = 0;
  const absl::StatusOr<Holder> holder = Verify(own, others, /*of_server=*/true, &error);
  if (!holder.ok()) return holder.status();
  expiries_[client::kCertificateFile] = identity_.expires_at_seconds;
  expiries_[client::kAuthoritiesFile] = holder->signers_expire_at_seconds;
  return absl::OkStatus();
}

bool Credentials::NeedsClientAuthority(const client::Identity& identity) const {
  return clients_.store != nullptr && !identity.is_node() && identity.user != client::kRootUser;
}

absl::StatusOr<Holder> Credentials::Verify(X509* certificate, STACK_OF(X509) * others,
                                           bool of_server, int* error) const {
  *error = X509_V_ERR_CERT_REJECTED;
  absl::StatusOr<client::Identity> identity = client::IdentityOf(certificate);
  if (!identity.ok()) return absl::UnauthenticatedError(identity.status().message());
  Holder holder{*std::move(identity), {}, INT64_MAX};
  const auto refuse = [&holder](const std::string& why) {
    return absl::UnauthenticatedError(
        absl::StrCat("the certificate of ", client::IdentityUri(holder.identity), " ", why));
  };
  if (holder.identity.cluster != identity_.cluster) {
    return refuse(absl::StrCat("is of another cluster than ", identity_.cluster,
                               "; check the address and --certs-dir"));
  }
  const bool of_client = NeedsClientAuthority(holder.identity);
  const std::unique_ptr<X509_STORE_CTX, void (*)(X509_STORE_CTX*)> check(X509_STORE_CTX_new(),
                                                                         X509_STORE_CTX_free);
  CHECK(check != nullptr);
  CHECK_EQ(X509_STORE_CTX_init(check.get(), (of_client ? clients_ : cluster_).store.get(),
                               certificate, others),
           1);
  CHECK_EQ(X509_STORE_CTX_set_default(check.get(), of_server ? "ssl_server" : "ssl_client"), 1);
  // The file may hold an intermediate authority without its root.
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_PARTIAL_CHAIN);
  X509_STORE_CTX_set_depth(check.get(), kIntermediatesMax);
  X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()), kSecurityLevel);
  if (X509_verify_cert(check.get()) != 1) {
    if (const int cause = X509_STORE_CTX_get_error(check.get()); cause != X509_V_OK) *error = cause;
    return refuse(ExplainChainError(
        check.get(), of_client ? client::kClientAuthoritiesFile : client::kAuthoritiesFile));
  }
  STACK_OF(X509)* chain = X509_STORE_CTX_get0_chain(check.get());
  for (int i = 1; i < sk_X509_num(chain); ++i) {
    const X509* signer = sk_X509_value(chain, i);
    holder.signers.push_back(client::KeyIdOf(signer));
    holder.signers_expire_at_seconds =
        std::min(holder.signers_expire_at_seconds, client::ExpiresAtSeconds(signer));
  }
  if (!VouchesFor(holder)) {
    return refuse(
        "comes from an authority of client-ca.crt, which can make neither nodes nor root; have an "
        "authority of ca.crt sign it");
  }
  return holder;
}

bool Credentials::VouchesFor(const Holder& holder) const {
  const Authorities& trusted = NeedsClientAuthority(holder.identity) ? clients_ : cluster_;
  for (const std::string& signer : holder.signers) {
    if (trusted.key_ids.count(signer) > 0) return true;
    // The clients' authority makes no node, even if an authority of ca.crt has signed it.
    if (clients_.key_ids.count(signer) > 0) return false;
  }
  return false;
}

}  // namespace rasputin::server
