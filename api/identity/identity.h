// Says who holds a certificate.
//
// A certificate has one URI name: spiffe://CLUSTER/node or spiffe://CLUSTER/user/NAME. This is a
// plain value, which does not tell whether anybody has verified the certificate.

#ifndef RASPUTIN_API_IDENTITY_IDENTITY_H_
#define RASPUTIN_API_IDENTITY_IDENTITY_H_

#include <cstdint>
#include <string>
#include <vector>

namespace rasputin::api {

// This user has all permissions, and needs no record in the cluster.
inline constexpr char kRootUser[] = "root";

struct Identity {
  bool is_node() const { return user.empty(); }

  std::string cluster;
  std::string user;                // It is empty for a node.
  std::vector<std::string> hosts;  // The DNS and IP names.
  std::string key_id;              // See type.v1.RefusedCertificate.
  int64_t expires_at_seconds = 0;  // The time counts from 1970-01-01 UTC.
  // The holder is known to have the cluster's secret, so `hosts` would not limit it.
  bool signs_own_hosts = false;
};

}  // namespace rasputin::api

#endif  // RASPUTIN_API_IDENTITY_IDENTITY_H_
