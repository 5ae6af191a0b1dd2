// The base class of the parts that work only while this store leads the meta range.
//
// Such a part notices a loss of leadership late. So two nodes may do its work at once for a moment,
// which must be safe. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_META_LEADER_PART_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_META_LEADER_PART_H_

#include "server/front/routing/front_part.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class MetaLeaderPart : public FrontPart {
 public:
  MetaLeaderPart(PartList* parts, StoreId self);

  void OnLeader(RangeId range, StoreId leader) override;

 protected:
  // This task is spawned into leader_tasks_ whenever the leadership begins.
  virtual Task<> Lead() = 0;
  // Returns true if the store last reported that it leads the meta range.
  bool leads() const { return leads_; }

  const StoreId self_;
  // These tasks are cancelled when the leadership ends.
  TaskGroup leader_tasks_{scheduler_};

 private:
  Task<> FollowLeadership();

  bool leads_ = false;
  Condition leader_changed_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_META_LEADER_PART_H_
