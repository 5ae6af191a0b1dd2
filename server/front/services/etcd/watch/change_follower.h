// Follows all changes of a keyspace with one read at a time, which a replica holds until it has
// news.
//
// It reads the node's own replica, and the leader while that lags or is missing. Applied revisions
// are final, so it may change replicas at any time. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_CHANGE_FOLLOWER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_CHANGE_FOLLOWER_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "server/front/services/etcd/watch/watch_batch.h"
#include "server/front/services/etcd/watch/watch_context.h"
#include "server/front/tasks/task_group.h"

namespace rasputin::server {

class ChangeFollower : private WatchContext {
 public:
  class Sink {
   public:
    virtual bool WantsPrevious() const = 0;
    // Takes the next whole revisions. Returns the number of watches that they have woken.
    virtual uint64_t OnEvents(std::vector<WatchEvent> events, uint64_t through,
                              bool with_previous) = 0;
    // Takes further events of the next revision, which is too large to be kept whole.
    virtual void OnLargeRevision(const std::vector<WatchEvent>& events, bool is_complete,
                                 bool with_previous) = 0;
    // Reports that the revisions up to `through` are passed over, as swept.
    virtual void OnGap(uint64_t through) = 0;

   protected:
    ~Sink() = default;
  };

  // The sink must outlive the object.
  ChangeFollower(const WatchContext& context, Sink* sink) : WatchContext(context), sink_(sink) {}

  // Begins to follow the revisions behind `position`. Call it once.
  void Start(uint64_t position);
  // This is set when the reading has ended for good, for example because the keyspace was dropped.
  const std::optional<CallResult>& failure() const { return failure_; }

 private:
  Task<> Follow();
  // Makes one read, and returns the pause before the next one.
  Task<Duration> ReadNews();
  RangeCall NewCall() const;
  // Passes the whole revisions on, and returns the number of watches that they have woken.
  uint64_t Take(const storage::v1::KeyspaceAnswer& answer, std::vector<WatchEvent> events);
  void SkipTo(uint64_t position);

  Sink* const sink_;
  uint64_t position_ = 0;
  std::vector<WatchEvent> partial_;  // These are the first events of the next revision.
  uint64_t partial_bytes_ = 0;
  bool is_large_ = false;       // The sink has had some of them already.
  uint64_t skipped_ = 0;        // See storage.v1.KeyspaceChangesRead.
  bool with_previous_ = false;  // It does not change within a revision.
  Instant at_leader_until_ = Instant::min();
  std::optional<CallResult> failure_;
  TaskGroup tasks_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_CHANGE_FOLLOWER_H_
