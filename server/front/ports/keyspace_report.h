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
  uint64_t watch_lag = 0;  // The slowest watch of this node is this many revisions behind.
  // These count from the start of the node.
  uint64_t leader_changes = 0;  // The local replica has learnt of a leader this many times.
  uint64_t failed_commands = 0;
  uint64_t expired_leases = 0;
  uint64_t pending_commands = 0;  // This node has sent them, and has no answer yet.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_KEYSPACE_REPORT_H_
