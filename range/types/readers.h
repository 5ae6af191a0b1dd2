// The port through which a store has work done that may wait for the disk.
//
// The server runs jobs on a pool of threads, and the simulator runs them after a seeded delay. Jobs
// end in any order. The store calls the port in the thread of its turn.

#ifndef RASPUTIN_RANGE_TYPES_READERS_H_
#define RASPUTIN_RANGE_TYPES_READERS_H_

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "consensus/core/types.h"

namespace rasputin::range {

// A job is created and destroyed in the store's thread, and before the store's parts and engine.
class Job {
 public:
  virtual ~Job() = default;
  // Runs in any thread, beside turns. It may only touch what it owns, and read engine and log.
  virtual void Run() = 0;
  // Runs at the start of a later turn, when the replica may have changed or gone. An error stops
  // the store [H-18].
  virtual absl::Status Finish(const consensus::ClockReading& now) = 0;
};

class Readers {
 public:
  virtual ~Readers() = default;
  // Has the job run. Jobs with the same `queue`, such as a collection's id, begin in their order,
  // and the queues take turns. When a job has run, the port sees to it that a turn follows.
  virtual void Start(uint64_t queue, std::unique_ptr<Job> job) = 0;
  // Returns the jobs that have run since the last call.
  virtual std::vector<std::unique_ptr<Job>> TakeDone() = 0;
  // Waits for the jobs that are running, and destroys all jobs without finishing them.
  virtual void Drain() = 0;
};

// Runs each job at once. A store that is given no port uses this, and asks for the next turn
// itself.
class InlineReaders final : public Readers {
 public:
  void Start(uint64_t /*queue*/, std::unique_ptr<Job> job) override {
    job->Run();
    done_.push_back(std::move(job));
  }
  std::vector<std::unique_ptr<Job>> TakeDone() override { return std::exchange(done_, {}); }
  void Drain() override { done_.clear(); }
  bool HasDone() const { return !done_.empty(); }

 private:
  std::vector<std::unique_ptr<Job>> done_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_READERS_H_
