// Serves Join of PeerService, by which a new store enters the cluster.
//
// The call is idempotent: the same join token gives the same store id. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_PEER_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_PEER_CALLS_H_

#include "rasputin/peer/v1/peer.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/directory_follower.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class PeerCalls : public FrontPart {
 public:
  PeerCalls(PartList* parts, StorePort* store, api::Router* router, MetaClient* meta,
            ClusterVersion* version, DirectoryFollower* follower)
      : FrontPart(parts),
        store_(store),
        router_(router),
        meta_(meta),
        version_(version),
        follower_(follower) {}

  // Registers the new store in the meta range. The answer is its manifest, which tells the store
  // its id and where the other stores are.
  Task<CallResult> Join(OpenCall call, peer::v1::JoinRequest request);

 private:
  bool MayHaveLostRange() const;

  StorePort* const store_;
  api::Router* const router_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  DirectoryFollower* const follower_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_PEER_CALLS_H_
