// Serves Join of PeerService, by which a new store enters the cluster.
//
// The call is idempotent: the same join token gives the same store id. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_PEER_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_PEER_CALLS_H_

#include <cstdint>

#include "absl/strings/cord.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {

class PeerCalls {
 public:
  PeerCalls(const storage::v1::StoreManifest& manifest, CallTable* calls, MetaClient* meta,
            ClusterVersion* version, client::Router* router);

  // Registers the new store in the meta range, and answers with its manifest.
  void Join(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  // Answers with the manifest, which tells the store its id and where the other stores are.
  void DescribeCluster(const ClockReading& now, CallId id, uint64_t store_id, uint32_t version,
                       Instant deadline);

  const uint64_t cluster_id_;
  CallTable* const calls_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_PEER_CALLS_H_
