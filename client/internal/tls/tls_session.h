// Runs a client's side of one TLS connection on bytes in memory.
//
// The caller owns the socket, so many records can share one system call. The probe and the
// benchmark use this class; the library's calls use gRPC's own TLS. A session is not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_TLS_TLS_SESSION_H_
#define RASPUTIN_CLIENT_INTERNAL_TLS_TLS_SESSION_H_

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/internal/tls/credentials.h"

// These are OpenSSL's BIO, SSL_CTX and SSL.
struct bio_st;
struct ssl_ctx_st;
struct ssl_st;

namespace rasputin::client {

// Holds parsed credentials for any number of sessions. The credentials must have been checked.
// Without an authority, no server passes.
class TlsClientContext {
 public:
  explicit TlsClientContext(Credentials credentials);
  const Credentials& credentials() const { return credentials_; }

 private:
  friend class TlsSession;

  const Credentials credentials_;
  const std::shared_ptr<ssl_ctx_st> context_;
};

class TlsSession {
 public:
  // Begins the handshake. All bytes for the server are appended to `output`. The context and the
  // output must outlive the session.
  TlsSession(const TlsClientContext* context, std::string host, std::string* output);
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // Encrypts the bytes. Until the server is verified, they are only kept.
  void Send(absl::string_view plain);
  // Takes bytes from the server, and appends what they decrypt to. After an error the session is
  // over. UNAUTHENTICATED says that one side refuses the other's certificate, and continues a
  // sentence that begins with the server's address.
  absl::Status Receive(absl::string_view encrypted, std::string* plain);
  bool verified() const { return verified_; }

 private:
  static int ReadInput(bio_st* bio, char* out, int room);
  static int WriteOutput(bio_st* bio, const char* data, int size);
  absl::Status Handshake();
  // Returns OK if OpenSSL's `result` only asks for more input.
  absl::Status StatusOf(int result) const;

  const Credentials& credentials_;
  const std::string host_;
  std::string* const output_;
  ssl_st* const ssl_;
  absl::string_view input_;
  std::string kept_;
  bool verified_ = false;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_TLS_TLS_SESSION_H_
