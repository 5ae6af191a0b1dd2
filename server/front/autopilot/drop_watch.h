// Finishes interrupted drops of collections while this store leads the meta range.
//
// If the node that drops a collection crashes or runs out of time, the collection stays marked in
// the meta range. This class reads the collections every 10 s, and resumes a drop that has been
// marked for 80 s. During a change of leader two nodes may do so at once, which only repeats steps.
// The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_DROP_WATCH_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_DROP_WATCH_H_

#include "server/front/autopilot/meta_leader_part.h"
#include "server/front/range_changes/collection_dropper.h"

namespace rasputin::server {

class DropWatch : public MetaLeaderPart {
 public:
  DropWatch(const FrontContext& context, CollectionDropper* dropper)
      : MetaLeaderPart(context), dropper_(dropper) {}

 private:
  Task<> Lead() override;

  CollectionDropper* const dropper_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_DROP_WATCH_H_
