// The figures that a keyspace reports in the place of an etcd, in its status and in its metrics.
//
// The function is pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_IMITATION_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_IMITATION_H_

#include <cstdint>

#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::server {

// Clients switch features on by this version.
inline constexpr char kImitatedVersion[] = "3.7.0";
inline constexpr char kImitatedClusterVersion[] = "3.7";

// Returns etcd's size of the database. etcdctl divides by it, so it includes an allowance for the
// rows that every keyspace has.
inline uint64_t DatabaseBytesOf(const storage::v1::KeyspaceState& state) {
  return state.bytes() + 4096;
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_IMITATION_H_
