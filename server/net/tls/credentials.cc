// Implements credentials.h, and holds the settings of TLS.

#include "server/net/tls/credentials.h"

#include <glog/logging.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <cstddef>

#include "absl/strings/str_cat.h"
#include "api/identity/certificate.h"

namespace rasputin::server {
namespace {

constexpr char kTls13Ciphers[] =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
constexpr char kTls12Ciphers[] = "ECDHE+AES128+AESGCM:ECDHE+AESGCM:ECDHE+CHACHA20";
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

bool Configure(SSL_CTX* context, const char* groups) {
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
         SSL_CTX_set1_groups_list(context, groups) == 1 &&
         SSL_CTX_set_alpn_protos(context, kHttp2, sizeof(kHttp2)) == 0;  // Here 0 is success.
}

std::string ExplainChainError(X509_STORE_CTX* check, absl::string_view file) {
  const int error = X509_STORE_CTX_get_error(check);
  const X509* culprit = X509_STORE_CTX_get_current_cert(check);
  const char* whose = X509_STORE_CTX_get_error_depth(check) > 0 ? "has an authority that " : "";
  if (error == X509_V_ERR_CERT_HAS_EXPIRED) {
    return absl::StrCat(whose, "expired on ", api::DateText(api::ExpiresAtSeconds(culprit)),
                        "; replace it");
  }
  if (error == X509_V_ERR_CERT_NOT_YET_VALID) {
    return absl::StrCat(whose, "is not valid before ",
                        api::DateText(api::ValidFromSeconds(culprit)), "; check the clocks");
  }
  return absl::StrCat("is not accepted under ", file, " (", X509_verify_cert_error_string(error),
                      "); add its authority there, or replace the certificate");
}

}  // namespace

std::string TakeOpenSslError() {
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "OpenSSL names no cause";
}

Credentials::Authorities::Authorities(const Certificates& certificates)
    : store(X509_STORE_new(), X509_STORE_free) {
  CHECK(store != nullptr);
  for (const api::CertificatePtr& certificate : certificates) {
    CHECK_EQ(X509_STORE_add_cert(store.get(), certificate.get()), 1);
    key_ids.insert(api::KeyIdOf(certificate.get()));
  }
}

absl::StatusOr<Credentials::Certificates> Credentials::Authorities::Verify(X509* certificate,
                                                                           STACK_OF(X509) * others,
                                                                           bool of_server,
                                                                           absl::string_view file,
                                                                           int* error) const {
  const std::unique_ptr<X509_STORE_CTX, void (*)(X509_STORE_CTX*)> check(X509_STORE_CTX_new(),
                                                                         X509_STORE_CTX_free);
  CHECK(check != nullptr);
  CHECK_EQ(X509_STORE_CTX_init(check.get(), store.get(), certificate, others), 1);
  CHECK_EQ(X509_STORE_CTX_set_default(check.get(), of_server ? "ssl_server" : "ssl_client"), 1);
  // The file may hold an intermediate authority without its root.
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_PARTIAL_CHAIN);
  X509_STORE_CTX_set_depth(check.get(), kIntermediatesMax);
  X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()), kSecurityLevel);
  if (X509_verify_cert(check.get()) != 1) {
    if (const int cause = X509_STORE_CTX_get_error(check.get()); cause != X509_V_OK) *error = cause;
    return absl::UnauthenticatedError(ExplainChainError(check.get(), file));
  }
  STACK_OF(X509)* verified = X509_STORE_CTX_get0_chain(check.get());
  Certificates chain;
  for (int i = 0; i < sk_X509_num(verified); ++i) {
    CHECK_EQ(X509_up_ref(sk_X509_value(verified, i)), 1);
    chain.emplace_back(sk_X509_value(verified, i));
  }
  return chain;
}

absl::Status Credentials::MakeContext(const char* groups) {
  ERR_clear_error();
  context_.reset(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  if (context_ != nullptr && Configure(context(), groups)) return absl::OkStatus();
  return absl::InternalError(absl::StrCat("TLS cannot be set up (", TakeOpenSslError(),
                                          "); check the system's openssl.cnf"));
}

bool Credentials::UseCertificate(const Certificates& chain, EVP_PKEY* key) {
  key_id_ = api::KeyIdOf(chain.front().get());
  bool taken = SSL_CTX_use_cert_and_key(context(), chain.front().get(), key, nullptr, 1) == 1;
  for (size_t i = 1; taken && i < chain.size(); ++i) {
    taken = SSL_CTX_add1_chain_cert(context(), chain[i].get()) == 1;
  }
  return taken;
}

}  // namespace rasputin::server
