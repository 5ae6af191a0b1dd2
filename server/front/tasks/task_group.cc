// See task_group.h.

#include "server/front/tasks/task_group.h"

#include <glog/logging.h>

#include <utility>

namespace rasputin::server {

TaskGroup::TaskGroup(Scheduler* scheduler, bool is_of_call, uint64_t call)
    : Timer(scheduler),
      is_of_call_(is_of_call ||
                  (scheduler->running_ != nullptr && scheduler->running_->is_of_call_)),
      call_(call != 0 ? call : scheduler->call()),
      shrunk_(scheduler) {}

TaskGroup::~TaskGroup() {
  CHECK(scheduler_->running_ != this) << "a task destroys its own group: cancel it instead";
  Cancel();
  Fire();
  CHECK(members_.empty()) << "a destructor has spawned a task in a group that ends";
}

void TaskGroup::SpawnFor(uint64_t call, Task<> task) {
  if (is_of_call_ && stamp_ == UINT64_MAX) stamp_ = scheduler_->stamp();
  const auto member = members_.emplace(members_.end(), this);
  member->task.emplace(Supervise(std::move(task), member));
  member->call = call;
  member->SetReady();
  ++scheduler_->tasks_;
}

void TaskGroup::Cancel() {
  while (!members_.empty()) End(members_.begin());
  if (scheduler_->running_ == nullptr) Fire();
}

Task<bool> TaskGroup::AwaitAtMost(size_t size, Instant deadline) {
  while (members_.size() > size) {
    const bool in_time = co_await shrunk_.Wait(deadline);
    if (!in_time) co_return false;
  }
  co_return true;
}

Task<> TaskGroup::Supervise(Task<> task, Members::iterator member) {
  co_await task;
  if (!member->ended) End(member);
}

void TaskGroup::End(Members::iterator member) {
  member->ended = true;
  --scheduler_->tasks_;
  ended_.splice(ended_.end(), members_, member);
  SetBeforeAllOthers();
  shrunk_.NotifyAll();
}

void TaskGroup::Fire() {
  Clear();
  Members ended;  // Their destructors may use the group.
  ended.swap(ended_);
}

}  // namespace rasputin::server
