// Implements event_queue.h. All lists hold ids, so a watcher may be removed at any time.

#include "server/net/transport/event_queue.h"

#include <glog/logging.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>

#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

using consensus::Duration;
using consensus::Instant;

constexpr Duration kRoundTime = std::chrono::milliseconds(1);
constexpr Duration kYieldingTime = kRoundTime / 4;
constexpr int kEventsPerPoll = 256;
// Another thread runs at most this many tasks for the owner. More are worth a wake-up, and would
// keep that thread from its own work.
constexpr size_t kForeignTasksMax = 32;
// This is about what a call takes besides its request.
constexpr size_t kDeliveryOverheadBytes = 512;

}  // namespace

void Watcher::Schedule() {
  if (std::exchange(scheduled_, true)) return;
  if (yields_) return queue_->yielding_.push_back(id_);
  (urgent_ ? queue_->urgent_ : queue_->ready_).push_back(id_);
}

void Watcher::ScheduleFlush() {
  if (!std::exchange(flush_scheduled_, true)) queue_->unflushed_.push_back(id_);
}

void Watcher::WakeAt(Instant at) {
  if (at >= wakes_at_) return;
  queue_->timers_.erase({wakes_at_, id_});
  wakes_at_ = at;
  queue_->timers_.emplace(at, id_);
}

bool Watcher::Watch(int fd, uint32_t events) {
  epoll_event event{};
  event.events = events;
  event.data.u64 = id_;
  if (epoll_ctl(queue_->epoll_fd_, EPOLL_CTL_ADD, fd, &event) == 0) return true;
  return errno == EEXIST && epoll_ctl(queue_->epoll_fd_, EPOLL_CTL_MOD, fd, &event) == 0;
}

void Watcher::Unwatch(int fd) { epoll_ctl(queue_->epoll_fd_, EPOLL_CTL_DEL, fd, nullptr); }

std::unique_ptr<Watcher> Watcher::Release() {
  queue_->timers_.erase({wakes_at_, id_});
  wakes_at_ = Instant::max();
  scheduled_ = flush_scheduled_ = false;
  auto entry = queue_->watchers_.extract(id_);
  CHECK(!entry.empty());
  return std::move(entry.mapped());
}

void Watcher::Remove() { queue_->removed_.push_back(Release()); }

void Watcher::MoveTo(EventQueue* other) {
  other->Post([other, self = Release()]() mutable { other->Add(std::move(self)); });
  other->Interrupt();
}

EventQueue::EventQueue()
    : epoll_fd_(epoll_create1(EPOLL_CLOEXEC)), wake_fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  // Every write to the eventfd is an edge, so it never has to be read. Its id is 0.
  epoll_event event{};
  event.events = EPOLLIN | EPOLLET;
  PCHECK(epoll_ctl(epoll_fd_, EPOLL_CTL_ADD, wake_fd_, &event) == 0)
      << "no event loop can be made; raise the limit of descriptors (ulimit -n)";
}

EventQueue::~EventQueue() {
  watchers_.clear();
  close(wake_fd_);
  close(epoll_fd_);
}

void EventQueue::SetRoundHooks(std::function<void()> begin, std::function<void()> end) {
  begin_round_ = std::move(begin);
  end_round_ = std::move(end);
}

void EventQueue::Wait(Duration wait) {
  if (!IsOwner()) owner_ = std::this_thread::get_id();
  const Instant now = Now();
  wait = std::min(wait, std::max(due_.load(), now) - now);
  // Either Interrupt sees this flag, or this thread sees the interrupt.
  sleeping_ = wait > Duration::zero();
  if (interrupted_ || news_ || wait < Duration::zero()) wait = Duration::zero();
  int wait_ms = static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(wait).count());
  epoll_event events[kEventsPerPoll];
  for (int count = kEventsPerPoll; count == kEventsPerPoll; wait_ms = 0) {
    count = epoll_wait(epoll_fd_, events, kEventsPerPoll, wait_ms);
    PCHECK(count >= 0 || errno == EINTR);
    for (int i = 0; i < count; ++i) {
      polled_.emplace_back(uint64_t{events[i].data.u64}, uint32_t{events[i].events});
    }
    if (polled_.size() >= size_t{64} * kEventsPerPoll) break;  // Events may keep coming.
  }
  sleeping_ = false;
  interrupted_ = false;
}

void EventQueue::Interrupt() {
  if (!interrupted_.exchange(true) && sleeping_) eventfd_write(wake_fd_, 1);
}

void EventQueue::RunRound() {
  if (begin_round_) begin_round_();
  {
    const std::lock_guard<std::mutex> lock(socket_mutex_);
    RunPosted();
    for (const auto& [id, events] : polled_) {
      Watcher* watcher = Find(id);
      if (watcher == nullptr) continue;
      watcher->events_ |= events;
      watcher->Schedule();
    }
    polled_.clear();
    round_ends_ = Instant::max();
    for (size_t left = urgent_.size(); left > 0; --left) RunFirst(&urgent_);
    round_began_ = Now();
    round_ends_ = round_began_ + kRoundTime;
    for (size_t left = ready_.size(); left > 0; --left) {
      RunFirst(&ready_);
      if (Now() >= round_ends_) break;
    }
    RunPosted();  // Answers that came meanwhile share this round's writes.
    RunTimers();
    Settle();
    if (!yielding_.empty()) RunYielding();
  }
  if (end_round_) end_round_();
}

void EventQueue::RunFirst(std::deque<uint64_t>* ready) {
  Watcher* watcher = Find(ready->front());
  ready->pop_front();
  if (watcher == nullptr) return;
  watcher->scheduled_ = false;
  watcher->OnReady(std::exchange(watcher->events_, 0));
}

void EventQueue::RunYielding() {
  round_ends_ = Now() + kYieldingTime;
  do {
    RunFirst(&yielding_);
    Settle();  // Writing and closing count against the time too.
  } while (!yielding_.empty() && Now() < round_ends_);
}

void EventQueue::RunTimers() {
  const Instant now = Now();
  while (!timers_.empty() && timers_.begin()->first < now) {
    Watcher* watcher = Find(timers_.begin()->second);
    timers_.erase(timers_.begin());
    if (watcher == nullptr) continue;
    watcher->wakes_at_ = Instant::max();
    watcher->OnTimer(now);
  }
}

void EventQueue::Settle() {
  // The list may grow meanwhile.
  for (size_t i = 0; i < unflushed_.size(); ++i) {
    Watcher* watcher = Find(unflushed_[i]);
    if (watcher == nullptr) continue;
    watcher->flush_scheduled_ = false;
    watcher->OnFlush();
  }
  unflushed_.clear();
  removed_.clear();
  const Instant timer = timers_.empty() ? Instant::max() : timers_.begin()->first;
  due_ = urgent_.empty() && ready_.empty() && yielding_.empty() ? timer : Instant::min();
}

void EventQueue::Post(Task task) {
  const std::lock_guard<std::mutex> lock(mail_mutex_);
  posted_.push_back(std::move(task));
  posted_count_ = posted_.size();
}

void EventQueue::RunPosted() {
  if (posted_count_ == 0) return;
  {
    const std::lock_guard<std::mutex> lock(mail_mutex_);
    running_posted_.swap(posted_);
    posted_count_ = 0;
  }
  for (Task& task : running_posted_) task();
  running_posted_.clear();
}

void EventQueue::Flush() {
  if (posted_count_ == 0) return;
  std::unique_lock<std::mutex> lock(socket_mutex_, std::defer_lock);
  if ((posted_count_ > kForeignTasksMax && !IsOwner()) || !lock.try_lock()) return Interrupt();
  const Instant due_before = due_;
  RunPosted();
  Settle();
  const bool due_sooner = due_.load() < due_before;
  lock.unlock();
  if (due_sooner) Interrupt();
}

void EventQueue::Deliver(Task task, size_t bytes) {
  {
    const std::lock_guard<std::mutex> lock(mail_mutex_);
    delivered_.push_back(std::move(task));
    delivery_bytes_ += bytes + kDeliveryOverheadBytes;
    news_ = true;
  }
  if (!IsOwner()) Interrupt();
}

bool EventQueue::RunDeliveries() {
  if (delivery_bytes_ == 0) return false;
  {
    const std::lock_guard<std::mutex> lock(mail_mutex_);
    running_deliveries_.swap(delivered_);
    delivery_bytes_ = 0;
    news_ = false;
  }
  for (Task& task : running_deliveries_) task();
  running_deliveries_.clear();
  return true;
}

uint64_t EventQueue::Add(std::unique_ptr<Watcher> watcher) {
  Watcher* const added = watcher.get();
  added->queue_ = this;
  added->id_ = ++last_id_;
  watchers_.emplace(added->id_, std::move(watcher));
  added->OnAdded();
  return added->id_;
}

Watcher* EventQueue::Find(uint64_t id) const {
  const auto found = watchers_.find(id);
  return found == watchers_.end() ? nullptr : found->second.get();
}

std::vector<Watcher*> EventQueue::ListWatchers() const {
  std::vector<Watcher*> all;
  for (const auto& [id, watcher] : watchers_) all.push_back(watcher.get());
  return all;
}

}  // namespace rasputin::server
