// Implements https_get.h with OpenSSL, which the programs have anyway. libcurl would load 26 more
// libraries at each start of `rasputin`.

#include "client/kubernetes/https_get.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>

#include <functional>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/route/host_port.h"

namespace rasputin::client::kubernetes {
namespace {

// Kubernetes stores no object above 1.5 MiB.
constexpr size_t kAnswerBytesMax = 4 << 20;

// Repeats a step of OpenSSL until it has a result, and returns that. It is positive on success.
int Complete(BIO* connection, std::chrono::steady_clock::time_point end,
             const std::function<int()>& step) {
  while (true) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(end - std::chrono::steady_clock::now());
    if (left.count() <= 0) return -1;
    const int result = step();
    if (result > 0 || !BIO_should_retry(connection)) return result;
    pollfd wanted = {-1, static_cast<int16_t>(BIO_should_read(connection) ? POLLIN : POLLOUT), 0};
    BIO_get_fd(connection, &wanted.fd);
    poll(&wanted, 1, static_cast<int>(left.count()));
  }
}

absl::Status WhyNoAnswer(const SSL* session, const HttpsRequest& request) {
  const auto verified = SSL_get_verify_result(session);
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  if (verified != X509_V_OK) {
    return absl::FailedPreconditionError(
        absl::StrCat(request.authority_file, " does not vouch for its certificate (",
                     X509_verify_cert_error_string(verified), ")"));
  }
  return absl::UnavailableError(absl::StrCat("it does not answer (",
                                             reason == nullptr ? "nothing came in time" : reason,
                                             "); see that no network policy is in the way"));
}

std::string TextOfRequest(const HttpsRequest& request, const std::string& address) {
  const std::string& body = request.merge_patch;
  std::string text =
      absl::StrCat(body.empty() ? "GET " : "PATCH ", request.path, " HTTP/1.1\r\nHost: ", address,
                   "\r\nAuthorization: Bearer ", request.token,
                   "\r\nAccept: application/json\r\nUser-Agent: rasputin\r\nConnection: close\r\n");
  if (!body.empty()) {
    absl::StrAppend(&text,
                    "Content-Type: application/merge-patch+json\r\nContent-Length: ", body.size(),
                    "\r\n");
  }
  return absl::StrCat(text, "\r\n", body);
}

}  // namespace

absl::StatusOr<HttpAnswer> HttpsGet(const HttpsRequest& request) {
  const auto end = std::chrono::steady_clock::now() + request.timeout;
  ERR_clear_error();
  const std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> context(SSL_CTX_new(TLS_client_method()),
                                                             SSL_CTX_free);
  if (context == nullptr ||
      SSL_CTX_load_verify_file(context.get(), request.authority_file.c_str()) != 1) {
    return absl::FailedPreconditionError(
        absl::StrCat(request.authority_file, " cannot be read, or holds no certificate"));
  }
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  const std::unique_ptr<BIO, void (*)(BIO*)> owner(BIO_new_ssl_connect(context.get()),
                                                   BIO_free_all);
  BIO* const connection = owner.get();
  SSL* session = nullptr;
  if (connection != nullptr) BIO_get_ssl(connection, &session);
  const char* host = request.host.c_str();
  const bool named =
      session != nullptr &&
      (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(session), host) == 1 ||
       (SSL_set1_host(session, host) == 1 && SSL_set_tlsext_host_name(session, host) == 1));
  if (!named) return absl::FailedPreconditionError("TLS cannot be set up for this host");
  ERR_clear_error();
  const std::string address = JoinHostPort(request.host, request.port);
  BIO_set_conn_hostname(connection, address.c_str());
  BIO_set_nbio(connection, 1);

  const std::string text = TextOfRequest(request, address);
  // The first write connects, and sends nothing before the server is verified.
  const auto send = [&] {
    return BIO_write(connection, text.data(), static_cast<int>(text.size()));
  };
  if (Complete(connection, end, send) <= 0) return WhyNoAnswer(session, request);
  HttpAnswerReader reader;
  for (size_t read_bytes = 0; read_bytes < kAnswerBytesMax;) {
    char piece[SSL3_RT_MAX_PLAIN_LENGTH];
    const int size =
        Complete(connection, end, [&] { return BIO_read(connection, piece, sizeof(piece)); });
    if (size <= 0) return WhyNoAnswer(session, request);
    const absl::string_view bytes(piece, static_cast<size_t>(size));
    read_bytes += bytes.size();
    absl::StatusOr<std::optional<HttpAnswer>> answer = reader.Add(bytes);
    if (!answer.ok()) return answer.status();
    if (answer->has_value()) return **std::move(answer);
  }
  return absl::FailedPreconditionError("its answer is larger than any object of Kubernetes");
}

}  // namespace rasputin::client::kubernetes
