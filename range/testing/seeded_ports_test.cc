// Tests that the seeded ports keep the contracts of the real ones.

#include "range/testing/seeded_ports.h"

#include <gtest/gtest.h>

#include <algorithm>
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

TEST(ShuffledWorkers, TheSeedDecidesTheOrder) {
  const auto order_of = [](uint64_t seed) {
    std::vector<size_t> order;
    ShuffledWorkers(seed).ForEach(8, [&](size_t task) { order.push_back(task); });
    return order;
  };
  std::vector<size_t> order = order_of(1);
  EXPECT_EQ(order, order_of(1));
  EXPECT_NE(order, order_of(2));
  std::sort(order.begin(), order.end());
  EXPECT_EQ(order, (std::vector<size_t>{0, 1, 2, 3, 4, 5, 6, 7}));
}

}  // namespace
}  // namespace rasputin::range
