// The threads that run a store's jobs, which may wait for the disk.
//
// As many jobs run at once as keep the cores busy: one for each core while jobs only compute, and
// more by the share of their time that recent jobs have slept. Threads start when they are needed,
// and stay. One thread at a time calls the port, and any thread may call `counts`.

#ifndef RASPUTIN_SERVER_OS_BACKGROUND_READER_POOL_H_
#define RASPUTIN_SERVER_OS_BACKGROUND_READER_POOL_H_

#include <pthread.h>

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "range/types/readers.h"

namespace rasputin::server {

// Estimates how many jobs must run at once to keep the cores busy.
class ReaderLimit {
 public:
  static constexpr size_t kMax = 64;

  explicit ReaderLimit(size_t cores);
  // A job has taken the time `total`, and has not slept for `awake` of it.
  void Add(std::chrono::nanoseconds total, std::chrono::nanoseconds awake);
  size_t value() const { return value_; }

 private:
  const size_t cores_;
  // These are sums in which older jobs count less.
  double total_ns_ = 0;
  double awake_ns_ = 0;
  size_t value_;
};

class ReaderPool final : public range::Readers {
 public:
  struct Counts {
    uint64_t ended = 0;
    uint64_t queued = 0;
    uint64_t running = 0;
    uint64_t threads = 0;
  };

  // `wake` asks for a turn without running or awaiting it. The threads, which are called reader-N,
  // call it for the first job that ends after a TakeDone.
  ReaderPool(size_t cores, std::function<void()> wake);
  ~ReaderPool() override;

  void Start(uint64_t queue, std::unique_ptr<range::Job> job) override;
  std::vector<std::unique_ptr<range::Job>> TakeDone() override;
  void Drain() override;

  Counts counts() const;

 private:
  using Lock = std::unique_lock<std::mutex>;

  // The caller of each of these five holds the mutex.
  void AddThread();
  // Returns whether a sleeping thread is needed, to run the next job or to watch over it.
  bool NeedsThread() const { return queued_ > 0 && (running_ < limit_.value() || !watching_); }
  // Waits until a job may begin. Returns false if the pool stops.
  bool AwaitJob(Lock* lock);
  std::unique_ptr<range::Job> TakeNext();
  void RunNext(Lock* lock);

  void Work();

  const std::function<void()> wake_;
  mutable std::mutex mutex_;  // Guards all that follows.
  std::condition_variable work_;
  std::condition_variable none_running_;
  std::map<uint64_t, std::deque<std::unique_ptr<range::Job>>> queues_;  // None is empty.
  std::deque<uint64_t> rotation_;                                       // Names each queue once.
  std::vector<std::unique_ptr<range::Job>> done_;
  ReaderLimit limit_;
  size_t queued_ = 0;
  size_t running_ = 0;
  uint64_t ended_ = 0;
  std::chrono::steady_clock::time_point last_begun_;
  bool watching_ = false;  // A thread will begin the next job if no other does so in time.
  bool stopping_ = false;
  size_t named_ = 0;
  std::vector<pthread_t> threads_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_BACKGROUND_READER_POOL_H_
