// The port for jobs, in one thread and in an order that a seed decides.
//
// TestCluster and the simulator use it in place of the server's pool. It is not thread-safe.

#ifndef RASPUTIN_RANGE_TESTING_SEEDED_PORTS_H_
#define RASPUTIN_RANGE_TESTING_SEEDED_PORTS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "range/types/readers.h"

namespace rasputin::range {

// A job waits twice: before it runs, and before it is done. Turns may fall into both waits. Jobs of
// one queue overtake each other too, as they do on several threads.
class DelayedReaders final : public Readers {
 public:
  struct Counters {
    uint64_t overtaken = 0;  // Counts the jobs that were done after a later one.
    uint64_t dropped = 0;    // Counts the jobs that ended with their store.
  };

  // `draw_end` returns the time at which a wait ends that begins now, in the owner's unit.
  explicit DelayedReaders(std::function<int64_t()> draw_end) : draw_end_(std::move(draw_end)) {}

  void Start(uint64_t queue, std::unique_ptr<Job> job) override;
  std::vector<std::unique_ptr<Job>> TakeDone() override { return std::exchange(done_, {}); }
  void Drain() override;

  // Ends the waits that are due. Returns whether jobs are done, so that a turn must follow.
  bool RunDue(int64_t now);
  const Counters& counters() const { return counters_; }

 private:
  struct Waiting {
    std::unique_ptr<Job> job;
    uint64_t number = 0;
    bool has_run = false;
  };

  const std::function<int64_t()> draw_end_;
  std::multimap<int64_t, Waiting> waiting_;  // By the end of the wait.
  std::vector<std::unique_ptr<Job>> done_;
  uint64_t started_ = 0;
  uint64_t highest_done_ = 0;
  Counters counters_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_SEEDED_PORTS_H_
