// Lets all tasks that want the same result at the same time share one run of the work.
//
// A run goes on if those who wait for it are cancelled. It may have begun before a task joined it,
// so its result can be older than that task's call. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TASKS_SINGLE_FLIGHT_H_
#define RASPUTIN_SERVER_FRONT_TASKS_SINGLE_FLIGHT_H_

#include <map>
#include <memory>
#include <utility>

#include "server/front/tasks/condition.h"
#include "server/front/tasks/task.h"
#include "server/front/tasks/task_group.h"

namespace rasputin::server {

template <typename Key, typename T>
class SingleFlight {
 public:
  // The runs belong to `owner`, which must be cancelled before this object is destroyed.
  explicit SingleFlight(TaskGroup* owner) : owner_(owner) {}

  // Waits for the run under `key`. If there is none, `work` becomes it, and otherwise is dropped.
  // Returns null if the deadline came first.
  Task<std::shared_ptr<const T>> Join(Key key, Task<T> work, Instant deadline = Instant::max()) {
    std::shared_ptr<Flight>& listed = flights_[key];
    if (listed == nullptr) {
      listed = std::make_shared<Flight>(owner_->scheduler());
      owner_->Spawn(Fly(key, std::move(work)));
    }
    const std::shared_ptr<Flight> flight = listed;
    co_await flight->landed.Wait(deadline);
    co_return flight->result;
  }

 private:
  struct Flight {
    explicit Flight(Scheduler* scheduler) : landed(scheduler) {}
    Condition landed;
    std::shared_ptr<const T> result;
  };

  Task<> Fly(Key key, Task<T> work) {
    T result = co_await work;
    const std::shared_ptr<Flight> flight = std::move(flights_.extract(key).mapped());
    flight->result = std::make_shared<const T>(std::move(result));
    flight->landed.NotifyAll();
  }

  TaskGroup* const owner_;
  std::map<Key, std::shared_ptr<Flight>> flights_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TASKS_SINGLE_FLIGHT_H_
