// Asks the leader of a keyspace for its state, on behalf of all watch streams of this node.
//
// One read is under way at a time, and answers all who asked before it was sent. If no leader
// answers within a second, any replica's state counts [E-9]. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_LEADER_PROBE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_LEADER_PROBE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "server/front/services/etcd/watch/watch_context.h"
#include "server/front/tasks/task_group.h"

namespace rasputin::server {

class LeaderProbe : private WatchContext {
 public:
  // `on_state` is called with each state that arrives, before those who asked are woken.
  LeaderProbe(const ClockReading& now, const WatchContext& context, std::function<void()> on_state)
      : WatchContext(context), on_state_(std::move(on_state)), leader_seen_(now.boot) {}

  // Returns a ticket. Unless that is answered already, `wake` is called when it is. While the
  // leader is known to be silent, nobody waits for it.
  uint64_t Ask(std::function<void()> wake);
  bool IsAnswered(uint64_t ticket) const { return answered_ >= ticket; }
  // Sends a read unless one is under way.
  void Refresh();

  // These two return the highest values that any answer had.
  uint64_t revision() const { return revision_; }
  uint64_t compacted() const { return compacted_; }
  bool is_leader_silent() const { return is_leader_silent_; }
  // Returns when a leader last answered, or else when the object was made.
  Instant leader_seen() const { return leader_seen_; }
  // Returns when the leader was last found to answer or to be silent.
  Instant probed_at() const { return probed_at_; }
  // This is set if reads have failed, and none has ever succeeded.
  const std::optional<CallResult>& failure() const { return failure_; }

 private:
  Task<> Probe();
  Task<KeyspaceReadReply> ReadState(bool any_replica);

  const std::function<void()> on_state_;
  uint64_t sent_ = 0;
  uint64_t answered_ = 0;
  std::vector<std::function<void()>> awaiting_this_;
  std::vector<std::function<void()>> awaiting_next_;
  uint64_t revision_ = 0;
  uint64_t compacted_ = 0;
  bool is_leader_silent_ = false;
  Instant leader_seen_;
  Instant probed_at_ = Instant::max();
  std::optional<CallResult> failure_;
  TaskGroup tasks_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_LEADER_PROBE_H_
