// One state of the certificate files of a port, in the form that OpenSSL needs.
//
// This class has the settings of TLS and checks chains. NodeCredentials and KeyspaceCredentials
// decide which authority may vouch for whom. An object is immutable and thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_CREDENTIALS_H_
#define RASPUTIN_SERVER_NET_TLS_CREDENTIALS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/identity/identity.h"
#include "api/identity/pem.h"

struct ssl_ctx_st;
struct stack_st_X509;
struct x509_store_st;

namespace rasputin::server {

// The holder of a verified certificate.
struct Holder {
  // Exactly one of these two is set: the first by the cluster's authorities, and the second by
  // those of a keyspace.
  std::optional<api::Identity> identity;
  std::optional<std::string> common_name;
  std::vector<std::string> signers;  // The key ids of the authorities in the chain.
  std::vector<std::string> serials;  // A keyspace's list of revocations may name these.
};

class Credentials {
 public:
  virtual ~Credentials() = default;

  // The context shows the port's certificate. Its users must verify the other side's.
  ssl_ctx_st* context() const { return context_.get(); }
  // Returns the key id of the port's certificate.
  const std::string& key_id() const { return key_id_; }
  // Returns when each file expires, in seconds since 1970-01-01 UTC. The key is the name of a
  // node's file, or the path of a keyspace's.
  const std::map<std::string, int64_t>& expiries() const { return expiries_; }

  // Returns whether any certificate could be verified.
  virtual bool has_authorities() const = 0;
  // Checks a certificate with its chain, dates and purpose. `others` came with it. After a failure,
  // `error` is OpenSSL's X509_V_ERR number, which selects the alert.
  virtual absl::StatusOr<Holder> Verify(x509_st* certificate, stack_st_X509* others, bool of_server,
                                        int* error) const = 0;
  // Returns whether these files trust a holder that any files have verified. Dates do not count.
  virtual bool VouchesFor(const Holder& holder) const = 0;
  // Returns what a client sees who asks for this name, or null for the context's certificate. Both
  // have the same key.
  virtual std::shared_ptr<x509_st> CertificateFor(absl::string_view) const { return nullptr; }

 protected:
  using Certificates = std::vector<api::CertificatePtr>;
  struct Authorities {
    Authorities() = default;
    explicit Authorities(const Certificates& certificates);

    // Returns the chain from `certificate` to an authority. An error continues a sentence about the
    // certificate, and calls the authorities `file`.
    absl::StatusOr<Certificates> Verify(x509_st* certificate, stack_st_X509* others, bool of_server,
                                        absl::string_view file, int* error) const;

    std::shared_ptr<x509_store_st> store;
    std::set<std::string> key_ids;
  };

  // Makes the context. `groups` names the curves for the key exchange, as OpenSSL lists them.
  absl::Status MakeContext(const char* groups);
  // Returns false if OpenSSL refuses them; see TakeOpenSslError.
  bool UseCertificate(const Certificates& chain, evp_pkey_st* key);

  std::map<std::string, int64_t> expiries_;

 private:
  std::shared_ptr<ssl_ctx_st> context_;
  std::string key_id_;
};

// Returns the cause of OpenSSL's last failure on this thread, and empties its queue of errors.
std::string TakeOpenSslError();

// Decides on the other side's certificate. Every SSL object that is made from Credentials::context
// must have a verifier as its application data.
class CertificateVerifier {
 public:
  // Returns X509_V_OK or the number of the error.
  virtual int Verify(x509_st* certificate, stack_st_X509* others) = 0;
  // Returns whether a client may choose HTTP/1.1 in ALPN.
  virtual bool TakesHttp1() const { return false; }

 protected:
  ~CertificateVerifier() = default;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_CREDENTIALS_H_
