// Signs a node's certificate for whatever name a client asks for in its handshake (SNI).
//
// So a node with a secret needs no list of its aliases. A client learns no less from that: every
// node of the cluster could sign that name. The class is thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_ASKED_NAMES_H_
#define RASPUTIN_SERVER_NET_TLS_ASKED_NAMES_H_

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "absl/strings/string_view.h"
#include "api/identity/cluster_secret.h"
#include "api/identity/identity.h"
#include "api/identity/pem.h"

namespace rasputin::server {

class AskedNames {
 public:
  // This many certificates are kept. The port's budget of handshakes bounds the work for others.
  static constexpr size_t kKeptMax = 256;

  // `node` and `key` are those of the node's usual certificate.
  AskedNames(std::shared_ptr<const api::ClusterSecret> secret, api::Identity node, api::KeyPtr key);

  // Returns a certificate like the usual one that names `asked` too. It is null if the usual one
  // does that, or if `asked` is no host.
  std::shared_ptr<x509_st> CertificateFor(absl::string_view asked);

 private:
  const std::shared_ptr<const api::ClusterSecret> secret_;
  const api::Identity node_;
  const api::KeyPtr key_;
  std::mutex mutex_;  // Guards the certificates.
  std::map<std::string, std::shared_ptr<x509_st>> kept_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_ASKED_NAMES_H_
