// Tests that the seeded ports keep the contracts of the real ones.

#include "range/testing/seeded_ports.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

namespace rasputin::range {
namespace {

class CountingJob final : public Job {
 public:
  explicit CountingJob(int* runs) : runs_(runs) {}
  void Run() override { ++*runs_; }
  absl::Status Finish(const consensus::ClockReading&) override { return absl::OkStatus(); }

 private:
  int* const runs_;
};

TEST(DelayedReaders, AJobWaitsBeforeAndAfterItRuns) {
  const std::vector<int64_t> ends = {5, 1, 99, 2, 6};
  DelayedReaders readers([&ends, next = size_t{0}]() mutable { return ends.at(next++); });
  std::vector<int> runs(3);
  for (int& count : runs) readers.Start(0, std::make_unique<CountingJob>(&count));
  EXPECT_FALSE(readers.RunDue(1));
  EXPECT_EQ(runs, (std::vector<int>{0, 1, 0}));
  EXPECT_TRUE(readers.RunDue(6));
  EXPECT_EQ(readers.TakeDone().size(), 2u);
  readers.Drain();
  EXPECT_FALSE(readers.RunDue(100));
  EXPECT_EQ(runs, (std::vector<int>{1, 1, 0}));
  EXPECT_EQ(readers.counters().overtaken, 1u);
  EXPECT_EQ(readers.counters().dropped, 1u);
}

}  // namespace
}  // namespace rasputin::range
