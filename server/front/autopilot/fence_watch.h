// Acts on the marks of ranges while this store leads the meta range.
//
// It closes a collection that has a lost range. It also gives up a swap whose node has
// died, so that the fenced ranges serve again under their old names. Both steps may be
// repeated, and the meta range judges them. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_FENCE_WATCH_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_FENCE_WATCH_H_

#include <cstdint>

#include "server/front/autopilot/meta_leader_part.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/directory_follower.h"

namespace rasputin::server {

class FenceWatch : public MetaLeaderPart {
 public:
  FenceWatch(PartList* parts, StoreId self, api::Router* router, MetaClient* meta,
             ClusterVersion* version, DirectoryFollower* follower)
      : MetaLeaderPart(parts, self),
        router_(router),
        meta_(meta),
        version_(version),
        follower_(follower) {}

 private:
  Task<> Lead() override;
  // Returns whether the meta range has carried the command out.
  Task<bool> Tell(storage::v1::MetaCommand command);

  api::Router* const router_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  DirectoryFollower* const follower_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_FENCE_WATCH_H_
