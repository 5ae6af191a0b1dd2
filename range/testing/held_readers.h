// A port for jobs that runs none until the test says so.
//
// The class is not thread-safe.

#ifndef RASPUTIN_RANGE_TESTING_HELD_READERS_H_
#define RASPUTIN_RANGE_TESTING_HELD_READERS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "range/types/readers.h"

namespace rasputin::range {

class HeldReaders final : public Readers {
 public:
  void Start(uint64_t /*queue*/, std::unique_ptr<Job> job) override {
    jobs_.push_back(std::move(job));
  }
  std::vector<std::unique_ptr<Job>> TakeDone() override {
    if (holds) return {};
    for (const std::unique_ptr<Job>& job : jobs_) job->Run();
    return std::exchange(jobs_, {});
  }
  void Drain() override { jobs_.clear(); }

  size_t waiting() const { return jobs_.size(); }

  bool holds = false;  // While this is false, each job runs in the turn after its start.

 private:
  std::vector<std::unique_ptr<Job>> jobs_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_HELD_READERS_H_
