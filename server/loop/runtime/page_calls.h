// Makes the calls of the console at its own node, so that the HTTP thread never waits for the
// event loop.
//
// The inspector takes the calls that need no event loop. The others enter the event loop from the
// background, all in one task, so an event loop that hangs holds up only one thread. The class is
// thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_PAGE_CALLS_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_PAGE_CALLS_H_

#include <functional>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "api/console/console.h"
#include "server/front/ports/ports.h"
#include "server/loop/turn/event_loop.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class PageCalls {
 public:
  using Finish = std::function<void(const CallResult&)>;
  // Starts a call without waiting. Returns false, and never finishes it, if there is no room.
  using Inspect = std::function<bool(const std::string& path, const absl::Cord& request, Finish)>;
  using HasOwnTls = std::function<bool(const std::string& keyspace)>;

  // The event loop and this object must live as long as the scheduler runs tasks.
  PageCalls(EventLoop* loop, WorkScheduler* background, Inspect inspect,
            HasOwnTls has_own_tls = nullptr)
      : loop_(loop),
        background_(background),
        inspect_(std::move(inspect)),
        has_own_tls_(std::move(has_own_tls)) {}

  // Returns the console's port. It refers to this object.
  api::Console::Call port();

 private:
  struct Waiting {
    Rpc method;
    absl::Cord request;
    Finish finish;
  };

  void Start(const std::string& path, const absl::Cord& request, const Finish& finish);
  // The HTTP port knows no callers, so it shows no keys of a keyspace that asks for credentials.
  void DumpIfOpen(const absl::Cord& request, const Finish& finish);
  void Enqueue(Waiting call);
  void EnterLoop();
  void StartInLoop(const Waiting& call);

  EventLoop* const loop_;
  WorkScheduler* const background_;
  const Inspect inspect_;
  const HasOwnTls has_own_tls_;  // It may be empty.

  std::mutex mutex_;
  std::vector<Waiting> waiting_;  // A task is queued or running whenever this is not empty.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_PAGE_CALLS_H_
