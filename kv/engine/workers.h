// The port through which a turn forks into tasks and joins them again.
//
// The server runs the tasks on several threads, and the simulator runs them in a seeded order. So
// tasks must share nothing that one of them changes, and their results must not depend on the
// order.

#ifndef RASPUTIN_KV_ENGINE_WORKERS_H_
#define RASPUTIN_KV_ENGINE_WORKERS_H_

#include <cstddef>

#include "absl/functional/function_ref.h"

namespace rasputin::kv {

class Workers {
 public:
  virtual ~Workers() = default;
  // Calls `task` once with each number below `count`, and returns when all calls have ended. Only
  // one thread calls this at a time, and never from within a task.
  virtual void ForEach(size_t count, absl::FunctionRef<void(size_t)> task) = 0;
  // Returns how many tasks can run at once. Nothing that is stored or sent may depend on this.
  virtual size_t threads() const = 0;
};

// Runs the tasks in the caller's thread, in their order.
class InlineWorkers final : public Workers {
 public:
  void ForEach(size_t count, absl::FunctionRef<void(size_t)> task) override {
    for (size_t i = 0; i < count; ++i) task(i);
  }
  size_t threads() const override { return 1; }
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_WORKERS_H_
