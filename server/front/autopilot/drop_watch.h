// Finishes interrupted drops of collections while this store leads the meta range.
//
// If the node that drops a collection crashes or runs out of time, the collection stays marked in
// the meta range. This class reads the collections every 10 s, and resumes a drop that has been
// marked for 80 s. During a change of leader two nodes may do so at once, which only repeats steps.
// The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_DROP_WATCH_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_DROP_WATCH_H_

#include <cstdint>
#include <map>
#include <vector>

#include "server/front/directory/meta_client.h"
#include "server/front/range_changes/collection_dropper.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class DropWatch {
 public:
  DropWatch(MetaClient* meta, Dispatcher* dispatcher, CollectionDropper* dropper);

  // Takes the event of range::Observer. It may be called within the store's turn.
  void OnLeader(RangeId range, StoreId leader);

  // Starts or stops watching after a change of leadership, and returns whether it did.
  bool Run(const ClockReading& now);
  bool HasWork() const { return leads_ != active_; }

 private:
  void ScheduleRead(const ClockReading& now);
  void ReadCollections(const ClockReading& now);
  // Resumes a drop that has been marked for long enough.
  void ResumeOverdue(const ClockReading& now, const std::vector<type::v1::Collection>& collections);

  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  CollectionDropper* const dropper_;
  bool leads_ = false;   // The store last reported that it leads the meta range.
  bool active_ = false;  // Follows leads_ at the next Run.
  uint64_t epoch_ = 0;   // Grows with each start and stop, so that older callbacks do nothing.
  std::map<uint64_t, Instant> due_;  // When to resume each drop, by collection id.
  bool resuming_ = false;            // Only one drop is resumed at a time.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_DROP_WATCH_H_
