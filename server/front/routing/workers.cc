// See workers.h.

#include "server/front/routing/workers.h"

#include <chrono>
#include <cstddef>
#include <utility>

#include "server/front/tasks/waits.h"

namespace rasputin::server {

Workers::Workers(PartList* parts, WorkerPort* port)
    : FrontPart(parts),
      port_(port),
      threads_{Semaphore(scheduler_, port ? port->CountThreads(WorkKind::kPasswords) : 1),
               Semaphore(scheduler_, port ? port->CountThreads(WorkKind::kFiles) : 1)} {}

Task<bool> Workers::Run(WorkKind kind, std::function<void()> work, Instant deadline) {
  Semaphore::Permit thread = co_await threads_[static_cast<size_t>(kind)].Acquire(deadline);
  if (thread == nullptr) co_return false;
  co_return co_await Shield(&tasks_, Occupy(std::move(thread), kind, std::move(work)));
}

Task<bool> Workers::Occupy(Semaphore::Permit thread, WorkKind kind, std::function<void()> work) {
  if (port_ == nullptr) {
    co_await Sleep(std::chrono::milliseconds(1));
    work();
  } else {
    const Promise<bool> done(scheduler_);
    port_->Run(kind, std::move(work), [done] { done.Set(true); });
    co_await done.Take();
  }
  thread.reset();
  co_return true;
}

}  // namespace rasputin::server
