// Reads what a node knows of one keyspace, and shows it under the names of etcd's metrics.
//
// What has no counterpart here is left out. So is all that concerns a member, at a node without a
// replica. The figures of disks and links are those of the whole store, whose ranges share them.
// A member is named by the id of its node's first store.

#ifndef RASPUTIN_SERVER_STATUS_HEALTH_KEYSPACE_SAMPLE_H_
#define RASPUTIN_SERVER_STATUS_HEALTH_KEYSPACE_SAMPLE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "range/types/replica_status.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/ports/keyspace_report.h"
#include "server/loop/runtime/store_runtime.h"
#include "server/loop/turn/arrival.h"

namespace rasputin::server {

struct KeyspaceSample {
  StoreId store;
  StoreId member;
  // A sibling with this peer address has the node's replica, unless this is empty.
  std::string sibling_address;
  uint64_t quota_bytes = 0;
  bool lacks_space = false;  // The quota or the disks refuse writes.
  KeyspaceReport report;
  // A node without a replica has none of the rest.
  std::optional<range::ReplicaStatus> replica;
  std::optional<storage::v1::KeyspaceState> state;  // The replica has applied this.
  std::map<StoreId, PeerContact> peers;             // These have the replicas of the other members.
};

// It must run inside the event loop, with an open store. It reads one row.
KeyspaceSample TakeKeyspaceSample(StoreRuntime* runtime, uint64_t keyspace);
// The other functions return the text format 0.0.4, and any thread may call them. This one shows
// what the store with the keyspace's port knows.
std::string RenderKeyspacePort(const KeyspaceSample& sample);
// Shows the alarms, and the replica if there is one.
std::string RenderKeyspaceReplica(const KeyspaceSample& sample, StoreRuntime* runtime);
// Stands in for the former if the store of the replica does not answer.
std::string RenderSilentReplica(const KeyspaceSample& sample);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_KEYSPACE_SAMPLE_H_
