// The credentials from a node's certificate folder (--certs-dir) or its secret (--secret-file).
//
// The authorities of ca.crt vouch for everybody. If there is a client-ca.crt, it takes their place
// for all users but root. Of ca.crt, only the authorities that this node's certificate needs count
// for the expiry. The object is immutable and thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_NODE_CREDENTIALS_H_
#define RASPUTIN_SERVER_NET_TLS_NODE_CREDENTIALS_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/cluster_secret.h"
#include "api/identity/identity.h"
#include "server/net/tls/asked_names.h"
#include "server/net/tls/credentials.h"

namespace rasputin::server {

class NodeCredentials final : public Credentials {
 public:
  // `folder` must have been read for FolderUse::kNode, or be issued by `secret`.
  static absl::StatusOr<std::shared_ptr<const Credentials>> Make(
      const api::CertificateFolder& folder,
      std::shared_ptr<const api::ClusterSecret> secret = nullptr);

  bool has_authorities() const override { return true; }
  // The holder must also belong to this cluster.
  absl::StatusOr<Holder> Verify(x509_st* certificate, stack_st_X509* others, bool of_server,
                                int* error) const override;
  bool VouchesFor(const Holder& holder) const override;
  std::shared_ptr<x509_st> CertificateFor(absl::string_view asked) const override;

 private:
  absl::Status ReadAuthorities(const api::CertificateFolder& folder);
  absl::Status ReadCertificate(const api::CertificateFolder& folder,
                               std::shared_ptr<const api::ClusterSecret> secret);
  // Does the work of Verify, and lowers `expires_at_seconds` to the end of the first signer.
  absl::StatusOr<Holder> FindHolder(x509_st* certificate, stack_st_X509* others, bool of_server,
                                    int* error, int64_t* expires_at_seconds) const;
  bool NeedsClientAuthority(const api::Identity& identity) const;

  std::string cluster_name_;
  Authorities cluster_;
  Authorities clients_;                      // It is empty without a client-ca.crt.
  std::unique_ptr<AskedNames> asked_names_;  // It is null without a secret.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_NODE_CREDENTIALS_H_
