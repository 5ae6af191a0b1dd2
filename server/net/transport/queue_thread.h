// An event queue with a thread of its own, for work that needs only the socket side.
//
// Any thread may call Run. The other methods are for the object's owner.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_QUEUE_THREAD_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_QUEUE_THREAD_H_

#include <atomic>
#include <thread>

#include "server/net/transport/event_queue.h"

namespace rasputin::server {

class QueueThread {
 public:
  // `name` is a literal of at most 15 bytes.
  explicit QueueThread(const char* name);
  ~QueueThread() { Stop(); }

  EventQueue* queue() { return &queue_; }
  // Runs `task` on the thread, without waiting for it.
  void Run(EventQueue::Task task);
  // Joins the thread. No task or watcher runs afterwards.
  void Stop();

 private:
  EventQueue queue_;
  std::atomic<bool> stopping_{false};
  std::thread thread_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_QUEUE_THREAD_H_
