// The threads that serve the connections of clients and feed the event loop, one for each event
// queue.
//
// Each thread runs rounds of its queue outside the event loop. If a round has delivered something,
// the thread runs a turn, or leaves that to whoever is inside. The first thread also runs the turns
// that are due. Whoever leaves the event loop flushes all queues, so that its answers are written.

#ifndef RASPUTIN_SERVER_LOOP_TURN_EXECUTOR_H_
#define RASPUTIN_SERVER_LOOP_TURN_EXECUTOR_H_

#include <atomic>
#include <cstddef>
#include <deque>
#include <optional>
#include <thread>
#include <vector>

#include "consensus/core/types.h"
#include "server/loop/turn/event_loop.h"

namespace rasputin::server {

class EventQueue;

class Executor {
 public:
  // The event loop must outlive this object, and nobody may enter it after the destructor.
  explicit Executor(EventLoop* loop);
  ~Executor();

  // Starts the threads, once. The queues must outlive this object.
  void Start(const std::vector<EventQueue*>& queues);
  // Asks for a turn, because something was posted to the event loop. Any thread may call it.
  void Wake();
  // Returns since when there has been no progress although there ought to be [S-7]: a turn or a
  // round is running, or a thread has overslept. Any thread may call it, and it waits for nobody.
  std::optional<consensus::Instant> BusySince(consensus::Instant now) const;
  void Stop();

 private:
  struct Loop {
    EventQueue* queue = nullptr;
    // When the thread's round began, or when its wait will end.
    std::atomic<consensus::Instant> busy_from{consensus::Instant::max()};
    std::thread thread;
  };

  void Run(size_t index);
  // Returns until when the first thread may sleep, and announces that.
  consensus::Instant PlanSleep(consensus::Instant now, consensus::Instant latest);
  void BeforeTurn();
  void AfterLeaving();

  EventLoop* const loop_;
  std::deque<Loop> loops_;  // Other threads may read it once `started_` is set.
  std::atomic<bool> started_{false};
  std::atomic<bool> stopping_{false};
  // When the first thread will wake. It is Instant::min() while that thread is awake.
  std::atomic<consensus::Instant> wakes_at_{consensus::Instant::min()};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_TURN_EXECUTOR_H_
