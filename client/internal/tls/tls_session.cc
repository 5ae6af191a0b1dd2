// See tls_session.h.

#include "client/internal/tls/tls_session.h"

#include <glog/logging.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "api/identity/hosts.h"
#include "api/identity/pem.h"

namespace rasputin::client {
namespace {

constexpr unsigned char kHttp2[] = {2, 'h', '2'};

std::string WhyNotVerified(long error, const Credentials& own) {
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return "has a certificate that has expired, or whose authority has; renew it with `rasputin "
             "certs node`, or correct this machine's clock";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "has a certificate that is not valid yet; check this machine's clock";
    case X509_V_ERR_INVALID_PURPOSE:
      return "shows a certificate that is not a node's; check the address";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return "has a certificate for another host; call it by a name that it has";
    default:
      if (!own.secret_file.empty()) {
        return absl::StrCat("does not have the secret that is in ", own.secret_file,
                            "; check the address, and name a copy of that node's secret with "
                            "--secret-file, or use --certs-dir if the node does");
      }
      return absl::StrCat("has a certificate that no authority in ", own.certs_dir,
                          "/ca.crt vouches for (", X509_verify_cert_error_string(error),
                          "); use the ca.crt of this cluster, which `rasputin secret ca` prints if "
                          "it has a secret");
  }
}

// Returns "" unless the server's alert concerns the client's certificate.
std::string WhyRefused(int alert, const Credentials& own) {
  if (!own.secret_file.empty() && (alert == SSL_AD_UNKNOWN_CA || alert == SSL_AD_DECRYPT_ERROR)) {
    return absl::StrCat("does not trust the first secret in ", own.secret_file,
                        "; if that is being replaced, copy the file to all nodes");
  }
  const std::string& certs_dir = own.certs_dir;
  const std::string refuses = certs_dir.empty() ? "refuses the certificate of root"
                                                : absl::StrCat("refuses ", certs_dir, "/tls.crt");
  switch (alert) {
    case SSL_AD_CERTIFICATE_REQUIRED:
      return absl::StrCat("admits only clients with a certificate, and ", certs_dir,
                          " has none; make one with `rasputin credential create --certificate` or "
                          "`rasputin certs user`");
    case SSL_AD_CERTIFICATE_EXPIRED:
      return refuses + ", which has expired by its clock; renew it with `rasputin certs user`";
    case SSL_AD_UNKNOWN_CA:
    case SSL_AD_DECRYPT_ERROR:
      return refuses +
             ", whose authority it does not trust; get a certificate from this cluster's authority "
             "with `rasputin credential create --certificate` or `rasputin certs user`";
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
    case SSL_AD_CERTIFICATE_REVOKED:
    case SSL_AD_CERTIFICATE_UNKNOWN:
      return absl::StrCat(refuses, " (", SSL_alert_desc_string_long(alert),
                          "); see the node's log, or make a new one with `rasputin certs user`");
    default:
      return "";
  }
}

}  // namespace

TlsClientContext::TlsClientContext(Credentials credentials)
    : credentials_(std::move(credentials)),
      context_(SSL_CTX_new(TLS_client_method()), SSL_CTX_free) {
  SSL_CTX* const context = context_.get();
  CHECK(context != nullptr);
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  // ca.crt may hold an intermediate authority without its root.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
  // The system's configuration may prefer a slow group, which nodes do not take.
  SSL_CTX_set1_groups_list(context, "X25519:P-256:P-384");
  SSL_CTX_set_alpn_protos(context, kHttp2, sizeof(kHttp2));
  if (const auto trusted = api::ParseCertificates(credentials_.folder.authorities_pem);
      trusted.ok()) {
    for (const api::CertificatePtr& authority : *trusted) {
      X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get());
    }
  }
  const auto chain = api::ParseCertificates(credentials_.folder.chain_pem);
  const auto key = api::ParseKey(credentials_.folder.key_pem);
  if (chain.ok() && key.ok()) {
    SSL_CTX_use_cert_and_key(context, chain->front().get(), key->get(), nullptr, 1);
    for (size_t i = 1; i < chain->size(); ++i) SSL_CTX_add1_chain_cert(context, (*chain)[i].get());
  }
  ERR_clear_error();
}

TlsSession::TlsSession(const TlsClientContext* context, std::string host, std::string* output)
    : credentials_(context->credentials_),
      host_(std::move(host)),
      output_(output),
      ssl_(SSL_new(context->context_.get())) {
  static const BIO_METHOD* const memory = [] {
    BIO_METHOD* method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "session");
    BIO_meth_set_read(method, ReadInput);
    BIO_meth_set_write(method, WriteOutput);
    BIO_meth_set_ctrl(
        method, [](BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1L : 0L; });
    return method;
  }();
  BIO* const bio = BIO_new(memory);
  CHECK(ssl_ != nullptr && bio != nullptr);
  BIO_set_data(bio, this);
  SSL_set_bio(ssl_, bio, bio);
  if (!api::IsIpAddress(host_)) SSL_set_tlsext_host_name(ssl_, host_.c_str());
  if (credentials_.foreign_server) CHECK_EQ(SSL_set1_host(ssl_, host_.c_str()), 1);
  Handshake().IgnoreError();  // Receive meets the same error.
}

TlsSession::~TlsSession() { SSL_free(ssl_); }

void TlsSession::Send(absl::string_view plain) {
  if (!verified_) return absl::StrAppend(&kept_, plain);
  // The output takes everything, so this fails only after Receive has.
  size_t written = 0;
  if (!plain.empty()) SSL_write_ex(ssl_, plain.data(), plain.size(), &written);
}

absl::Status TlsSession::Receive(absl::string_view encrypted, std::string* plain) {
  input_ = encrypted;
  absl::Status status = verified_ ? absl::OkStatus() : Handshake();
  // OpenSSL does not read ahead, and each read takes a whole record. So nothing stays behind.
  while (status.ok() && verified_ && !input_.empty()) {
    char record[SSL3_RT_MAX_PLAIN_LENGTH];
    const int size = SSL_read(ssl_, record, sizeof(record));
    if (size > 0) {
      plain->append(record, static_cast<size_t>(size));
    } else {
      status = StatusOf(size);
    }
  }
  input_ = {};
  return status;
}

absl::Status TlsSession::Handshake() {
  if (const int result = SSL_connect(ssl_); result != 1) return StatusOf(result);
  if (!credentials_.foreign_server) {
    absl::Status status = CheckServer(credentials_, SSL_get0_peer_certificate(ssl_), host_);
    if (!status.ok()) return status;
  }
  verified_ = true;
  Send(std::exchange(kept_, {}));
  return absl::OkStatus();
}

absl::Status TlsSession::StatusOf(int result) const {
  if (SSL_get_error(ssl_, result) == SSL_ERROR_WANT_READ) return absl::OkStatus();
  const int alert = ERR_GET_REASON(ERR_peek_error()) - SSL_AD_REASON_OFFSET;
  ERR_clear_error();
  const long error = SSL_get_verify_result(ssl_);
  const std::string why =
      error != X509_V_OK ? WhyNotVerified(error, credentials_) : WhyRefused(alert, credentials_);
  return why.empty() ? absl::UnavailableError("has ended TLS, or does not speak it")
                     : absl::UnauthenticatedError(why);
}

int TlsSession::ReadInput(BIO* bio, char* out, int room) {
  absl::string_view& input = static_cast<TlsSession*>(BIO_get_data(bio))->input_;
  BIO_clear_retry_flags(bio);
  if (input.empty()) {
    BIO_set_retry_read(bio);
    return -1;
  }
  const size_t size = input.copy(out, static_cast<size_t>(room));
  input.remove_prefix(size);
  return static_cast<int>(size);
}

int TlsSession::WriteOutput(BIO* bio, const char* data, int size) {
  static_cast<TlsSession*>(BIO_get_data(bio))->output_->append(data, static_cast<size_t>(size));
  return size;
}

}  // namespace rasputin::client
