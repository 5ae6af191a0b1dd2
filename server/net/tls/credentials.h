// One state of a node's certificate folder, in the form that OpenSSL needs. It decides which
// authority may vouch for whom.
//
// The authorities of ca.crt vouch for everybody. If there is a client-ca.crt, it takes their place
// for all users but root. The object is immutable and thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_CREDENTIALS_H_
#define RASPUTIN_SERVER_NET_TLS_CREDENTIALS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/identity/certificate_folder.h"
#include "client/identity/identity.h"

struct ssl_ctx_st;
struct stack_st_X509;
struct x509_st;
struct x509_store_st;

namespace rasputin::server {

// The holder of a verified certificate.
struct Holder {
  client::Identity identity;
  std::vector<std::string> signers;       // The key ids of the authorities in the chain.
  int64_t signers_expire_at_seconds = 0;  // When the first of them expires.
};

class Credentials {
 public:
  // `folder` must have been read for FolderUse::kNode.
  static absl::StatusOr<std::shared_ptr<const Credentials>> Make(
      const client::CertificateFolder& folder);

  // The context shows this node's certificate. Its users must verify the other side's.
  ssl_ctx_st* context() const { return context_.get(); }
  const client::Identity& identity() const { return identity_; }
  // Returns when each file expires, by its name, in seconds since 1970-01-01 UTC. Of ca.crt, only
  // the authorities that this node's certificate needs count.
  const std::map<std::string, int64_t>& expiries() const { return expiries_; }

  // Checks the chain, dates, purpose and cluster of a certificate. `others` came with it. After a
  // failure, `error` is OpenSSL's X509_V_ERR number, which selects the alert.
  absl::StatusOr<Holder> Verify(x509_st* certificate, stack_st_X509* others, bool of_server,
                                int* error) const;
  // Returns whether these files trust the signers of a holder that any files have verified. Dates
  // do not count.
  bool VouchesFor(const Holder& holder) const;

 private:
  struct Authorities {
    std::shared_ptr<x509_store_st> store;
    std::set<std::string> key_ids;
    int64_t first_expires_at_seconds = INT64_MAX;
  };

  static absl::Status ReadAuthorities(const std::string& pem, Authorities* into);
  absl::Status UseCertificate(const client::CertificateFolder& folder);
  bool NeedsClientAuthority(const client::Identity& identity) const;

  std::shared_ptr<ssl_ctx_st> context_;
  client::Identity identity_;
  Authorities cluster_;
  Authorities clients_;  // It is empty without a client-ca.crt.
  std::map<std::string, int64_t> expiries_;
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
