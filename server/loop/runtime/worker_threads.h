// Runs the front end's blocking work on threads, and reports its end inside the event loop.
//
// Passwords get half of the cores, so that a storm of logins leaves the others to the store. The
// front end calls the port, and hands over no more work than there are threads.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_WORKER_THREADS_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_WORKER_THREADS_H_

#include <cstddef>
#include <functional>

#include "server/front/ports/ports.h"
#include "server/loop/turn/event_loop.h"
#include "server/os/background/slow_work.h"

namespace rasputin::server {

class WorkerThreads final : public WorkerPort {
 public:
  // The event loop must outlive the object.
  explicit WorkerThreads(EventLoop* loop);

  size_t CountThreads(WorkKind kind) const override;
  void Run(WorkKind kind, std::function<void()> work, std::function<void()> done) override;

 private:
  static constexpr size_t kFileThreads = 1;

  EventLoop* const loop_;
  const size_t password_threads_;
  SlowWork passwords_;
  SlowWork files_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_WORKER_THREADS_H_
