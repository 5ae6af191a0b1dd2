// See worker_threads.h.

#include "server/loop/runtime/worker_threads.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "server/loop/runtime/executor_count.h"

namespace rasputin::server {

WorkerThreads::WorkerThreads(EventLoop* loop)
    : loop_(loop),
      password_threads_(std::clamp<size_t>(static_cast<size_t>(UsableCores() / 2), 1, 16)),
      passwords_("passwords", static_cast<int>(password_threads_)),
      files_("files", kFileThreads) {}

size_t WorkerThreads::CountThreads(WorkKind kind) const {
  return kind == WorkKind::kPasswords ? password_threads_ : kFileThreads;
}

void WorkerThreads::Run(WorkKind kind, std::function<void()> work, std::function<void()> done) {
  auto job = [loop = loop_, work = std::move(work), done = std::move(done)]() mutable {
    std::exchange(work, nullptr)();
    // What `done` holds belongs to the front end, so it is also destroyed inside the event loop.
    loop->Run([loop, &done] {
      const std::function<void()> own = std::exchange(done, nullptr);
      if (loop->attached()) own();
    });
  };
  CHECK((kind == WorkKind::kPasswords ? passwords_ : files_).Add(std::move(job)));
}

}  // namespace rasputin::server
