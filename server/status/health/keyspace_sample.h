// Reads what a node knows of one keyspace, and shows it under the names of etcd's metrics.
//
// What has no counterpart here is left out. So is all that concerns a member, at a node without a
// replica. The figures of disks and links are those of the whole store, whose ranges share them.

#ifndef RASPUTIN_SERVER_STATUS_HEALTH_KEYSPACE_SAMPLE_H_
#define RASPUTIN_SERVER_STATUS_HEALTH_KEYSPACE_SAMPLE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "range/types/replica_status.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/ports/keyspace_report.h"
#include "server/loop/runtime/store_runtime.h"
#include "server/loop/turn/arrival.h"

namespace rasputin::server {

struct KeyspaceSample {
  StoreId store;
  uint64_t quota_bytes = 0;
  bool over_quota = false;
  KeyspaceReport report;
  // A node without a replica has none of the rest.
  std::optional<range::ReplicaStatus> replica;
  std::optional<storage::v1::KeyspaceState> state;  // The replica has applied this.
  std::vector<PeerContact> peers;                   // These have the other replicas.
};

// It must run inside the event loop, with an open store. It reads one row.
KeyspaceSample TakeKeyspaceSample(StoreRuntime* runtime, uint64_t keyspace);
// Returns the text format 0.0.4. Any thread may call it.
std::string RenderKeyspaceSample(const KeyspaceSample& sample, StoreRuntime* runtime);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_KEYSPACE_SAMPLE_H_
