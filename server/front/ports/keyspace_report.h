// What a node knows of one keyspace of etcd, for metrics, problems and the console.
//
// It is a plain value.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_KEYSPACE_REPORT_H_
#define RASPUTIN_SERVER_FRONT_PORTS_KEYSPACE_REPORT_H_

#include <cstdint>

#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::server {

struct KeyspaceReport {
  uint64_t keyspace = 0;  // This is the id of the collection.
  // The newest state that the node has seen. At the leader, the upkeep keeps it current.
  storage::v1::KeyspaceState state;
  uint64_t watches = 0;
  uint64_t watch_lag = 0;  // The slowest watch of this node is so many revisions behind.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_KEYSPACE_REPORT_H_
