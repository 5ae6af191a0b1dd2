// Finishes interrupted creations and drops of collections while this store leads the meta range.
//
// If the node that creates or drops a collection crashes, runs out of time or meets an obstacle,
// the collection stays marked in the meta range. This class reads the collections every 10 s. It
// resumes a creation that two reads have shown, and a drop that has been marked for 80 s. Another
// node may be at the same work, which only repeats steps. A closed collection is left to its
// restore. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_COLLECTION_WATCH_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_COLLECTION_WATCH_H_

#include <cstdint>
#include <vector>

#include "server/front/autopilot/meta_leader_part.h"
#include "server/front/range_changes/collection_dropper.h"
#include "server/front/services/admin/collection_calls.h"

namespace rasputin::server {

class CollectionWatch : public MetaLeaderPart {
 public:
  CollectionWatch(PartList* parts, StoreId self, MetaClient* meta, CollectionCalls* creator,
                  CollectionDropper* dropper)
      : MetaLeaderPart(parts, self), meta_(meta), creator_(creator), dropper_(dropper) {}

 private:
  Task<> Lead() override;
  // Tries each creation once, so that one which cannot succeed does not starve the others.
  Task<> ResumeCreations(std::vector<uint64_t> ids);

  MetaClient* const meta_;
  CollectionCalls* const creator_;
  CollectionDropper* const dropper_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_COLLECTION_WATCH_H_
