// See scheduler.h.

#include "server/front/tasks/scheduler.h"

#include <glog/logging.h>

#include "server/front/tasks/task_group.h"

namespace rasputin::server {

void Scheduler::Timer::Set(Instant at) {
  Clear();
  if (at == Instant::max()) return;
  if (at == Instant::min()) return scheduler_->ready_.PushBack(&ready_);
  entry_ = scheduler_->queue_.insert({{at, ++scheduler_->sequence_}, this}).first;
}

void Scheduler::Timer::SetBeforeAllOthers() {
  Clear();
  scheduler_->ready_.PushFront(&ready_);
}

void Scheduler::Timer::Clear() {
  if (entry_.has_value()) scheduler_->queue_.erase(*entry_);
  entry_.reset();
  ready_.Leave();
}

void Scheduler::Pause::await_suspend(std::coroutine_handle<> task) {
  CHECK(scheduler_->running_ != nullptr) << "the task belongs to another scheduler";
  task_ = task;
  group_ = scheduler_->running_;
  call_ = scheduler_->call_;
  Set(until_);
}

Scheduler::~Scheduler() {
  CHECK(NextDeadline() == Instant::max()) << "the scheduler outlives its tasks";
}

bool Scheduler::Run(const ClockReading& now) {
  CHECK(running_ == nullptr) << "a task does not run other tasks";
  now_ = now;
  bool worked = false;
  while (NextDeadline() <= now.boot) {
    Timer* timer = ready_.front() != nullptr ? ready_.front() : queue_.begin()->second;
    timer->Clear();
    timer->Fire();
    worked = true;
  }
  return worked;
}

Instant Scheduler::NextDeadline() const {
  if (ready_.front() != nullptr) return Instant::min();
  return queue_.empty() ? Instant::max() : queue_.begin()->first.first;
}

const ClockReading& Scheduler::now() const {
  CHECK(running_ != nullptr) << "outside of a task, the time comes as an argument";
  return now_;
}

uint64_t Scheduler::stamp() const { return running_ == nullptr ? UINT64_MAX : running_->stamp_; }

void Scheduler::SetStamp(uint64_t stamp) {
  if (running_ != nullptr && running_->is_of_call_) running_->stamp_ = stamp;
}

void Scheduler::Resume(std::coroutine_handle<> task, const TaskGroup* group, uint64_t call) {
  running_ = group;
  call_ = call;
  task.resume();
  call_ = 0;
  running_ = nullptr;
}

}  // namespace rasputin::server
