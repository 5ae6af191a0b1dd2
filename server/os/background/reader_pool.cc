// Implements the rotation of the queues and the threads of reader_pool.h.

#include "server/os/background/reader_pool.h"

#include <glog/logging.h>
#include <sched.h>
#include <sys/resource.h>

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>

#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

using std::chrono::steady_clock;

// Jobs that hang tell the limit nothing. So if no job has begun for this long, one more may.
constexpr std::chrono::milliseconds kPatience(10);
// Each job makes the earlier ones count less by this factor.
constexpr double kDecay = 15.0 / 16;

// Counts how often this thread has slept. Losing its processor does not count.
int64_t SleepsOfThread() {
  rusage usage = {};
  getrusage(RUSAGE_THREAD, &usage);
  return usage.ru_nvcsw;
}

}  // namespace

ReaderLimit::ReaderLimit(size_t cores)
    : cores_(std::clamp<size_t>(cores, 1, kMax)), value_(cores_) {}

void ReaderLimit::Add(std::chrono::nanoseconds total, std::chrono::nanoseconds awake) {
  total_ns_ = kDecay * total_ns_ + static_cast<double>(total.count());
  awake_ns_ = kDecay * awake_ns_ + static_cast<double>(awake.count());
  const double cores = static_cast<double>(cores_);
  const double wanted = std::round(cores * total_ns_ / std::max(awake_ns_, 1.0));
  value_ = static_cast<size_t>(std::clamp(wanted, cores, double{kMax}));
}

ReaderPool::ReaderPool(size_t cores, std::function<void()> wake)
    : wake_(std::move(wake)), limit_(cores) {}

ReaderPool::~ReaderPool() {
  Drain();
  {
    const Lock lock(mutex_);
    stopping_ = true;
  }
  work_.notify_all();
  for (const pthread_t thread : threads_) pthread_join(thread, nullptr);
}

void ReaderPool::Start(uint64_t queue, std::unique_ptr<range::Job> job) {
  Lock lock(mutex_);
  auto& jobs = queues_[queue];
  if (jobs.empty()) rotation_.push_back(queue);
  jobs.push_back(std::move(job));
  if (threads_.empty()) AddThread();
  // The thread that takes a job wakes the next one, so a turn pays for one wake-up at most.
  if (++queued_ > 1 || !NeedsThread()) return;
  lock.unlock();
  work_.notify_one();
}

std::vector<std::unique_ptr<range::Job>> ReaderPool::TakeDone() {
  const Lock lock(mutex_);
  return std::exchange(done_, {});
}

void ReaderPool::Drain() {
  Lock lock(mutex_);
  const auto never_run = std::exchange(queues_, {});
  rotation_.clear();
  queued_ = 0;
  none_running_.wait(lock, [this] { return running_ == 0; });
  const auto never_finished = std::exchange(done_, {});
  lock.unlock();
}

ReaderPool::Counts ReaderPool::counts() const {
  const Lock lock(mutex_);
  return {ended_, queued_, running_, threads_.size()};
}

// If the system refuses a further thread, the pool makes do with those that it has.
void ReaderPool::AddThread() {
  const auto work = [](void* pool) -> void* {
    static_cast<ReaderPool*>(pool)->Work();
    return nullptr;
  };
  pthread_t thread;
  if (pthread_create(&thread, nullptr, work, this) == 0) threads_.push_back(thread);
  CHECK(!threads_.empty()) << "no thread can be started: raise the limit of processes";
}

bool ReaderPool::AwaitJob(Lock* lock) {
  while (!stopping_) {
    const steady_clock::time_point overdue = last_begun_ + kPatience;
    if (queued_ > 0 && (running_ < limit_.value() || steady_clock::now() >= overdue)) return true;
    if (queued_ == 0 || watching_) {
      work_.wait(*lock);
      continue;
    }
    watching_ = true;
    work_.wait_until(*lock, overdue);
    watching_ = false;
  }
  return false;
}

std::unique_ptr<range::Job> ReaderPool::TakeNext() {
  const auto queue = queues_.find(rotation_.front());
  rotation_.pop_front();
  std::unique_ptr<range::Job> job = std::move(queue->second.front());
  queue->second.pop_front();
  --queued_;
  if (queue->second.empty()) {
    queues_.erase(queue);
  } else {
    rotation_.push_back(queue->first);
  }
  return job;
}

void ReaderPool::RunNext(Lock* lock) {
  std::unique_ptr<range::Job> job = TakeNext();
  last_begun_ = steady_clock::now();
  // One thread is kept spare, so that somebody notices when all others hang.
  if (++running_ == threads_.size() && running_ < ReaderLimit::kMax) AddThread();
  const bool needs_thread = NeedsThread();
  lock->unlock();
  if (needs_thread) work_.notify_one();

  const int64_t sleeps = SleepsOfThread();
  const std::chrono::nanoseconds cpu_before = ThreadCpuTime();
  const steady_clock::time_point began = steady_clock::now();
  job->Run();
  const std::chrono::nanoseconds total = steady_clock::now() - began;
  // A job that only lacked a processor must not call for more threads.
  const auto awake = SleepsOfThread() == sleeps ? total : ThreadCpuTime() - cpu_before;

  lock->lock();
  limit_.Add(total, awake);
  ++ended_;
  done_.push_back(std::move(job));
  if (done_.size() == 1) {
    // The job still counts as running, so that nobody is woken after Drain has returned.
    lock->unlock();
    wake_();
    lock->lock();
  }
  if (--running_ == 0) none_running_.notify_one();
}

void ReaderPool::Work() {
  // With this policy a thread that wakes does not interrupt the event loop. Its priority stays,
  // because ranges wait for its loads and turns for its locks. If it is refused, the default
  // serves.
  const sched_param none{};
  sched_setscheduler(0, SCHED_BATCH, &none);
  Lock lock(mutex_);
  pthread_setname_np(pthread_self(), ("reader-" + std::to_string(named_++)).c_str());
  while (AwaitJob(&lock)) RunNext(&lock);
}

}  // namespace rasputin::server
