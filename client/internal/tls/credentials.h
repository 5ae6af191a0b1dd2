// Holds what a client shows to nodes and whom it trusts, as read from its files at one moment.
//
// This is a plain value. The functions are thread-safe, and no error shows a secret.

#ifndef RASPUTIN_CLIENT_INTERNAL_TLS_CREDENTIALS_H_
#define RASPUTIN_CLIENT_INTERNAL_TLS_CREDENTIALS_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/pem.h"

namespace rasputin::client {

// The default value stands for plaintext.
struct Credentials {
  bool uses_tls() const { return !certs_dir.empty() || !secret_file.empty(); }

  std::string certs_dir;
  std::string secret_file;  // At most one of these two is set.
  std::string token_file;
  api::CertificateFolder folder;
  std::string token;  // It is a secret, and empty without TLS.
  // The server is not Rasputin but the benchmark's etcd, so only its authority and host count.
  bool foreign_server = false;
};
using CredentialsPtr = std::shared_ptr<const Credentials>;

// Reads and checks the files that ClientOptions names. All paths may be empty. A secret gives
// a new key for `root` with each call.
absl::StatusOr<Credentials> ReadCredentials(const std::string& certs_dir,
                                            const std::string& token_file,
                                            const std::string& secret_file = "");

// Checks that a certificate whose chain was verified is that of a node at `host`, and of the
// client's own cluster if the client has a certificate. An error continues a sentence that begins
// with the server's address.
absl::Status CheckServer(const Credentials& credentials, const x509_st* certificate,
                         const std::string& host);

// Returns a sentence if the client's own certificate expires within 30 days, and else nothing. One
// that is meant to be short-lived counts only in the last quarter of its time.
std::string ExpiryWarning(const Credentials& credentials, int64_t now_seconds);

// Returns the text without the tokens in it, whole or damaged.
std::string HideTokens(absl::string_view text);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_TLS_CREDENTIALS_H_
