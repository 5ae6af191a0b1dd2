// Tests the order of jobs, the number of threads, the wake-ups and the end of the pool.

#include "server/os/background/reader_pool.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

namespace rasputin::server {
namespace {

using std::chrono::microseconds;

class FunctionJob final : public range::Job {
 public:
  explicit FunctionJob(std::function<void()> run) : run_(std::move(run)) {}
  ~FunctionJob() override { EXPECT_EQ(std::this_thread::get_id(), made_in_); }
  void Run() override { run_(); }
  absl::Status Finish(const consensus::ClockReading&) override { return absl::OkStatus(); }

 private:
  const std::function<void()> run_;
  const std::thread::id made_in_ = std::this_thread::get_id();
};

class ReaderPoolTest : public testing::Test {
 protected:
  void Start(uint64_t queue, std::function<void()> run) {
    pool_.Start(queue, std::make_unique<FunctionJob>(std::move(run)));
  }
  static void Await(const std::function<bool()>& condition) {
    while (!condition()) std::this_thread::sleep_for(microseconds(100));
  }
  // Occupies every thread with a job that hangs until its gate is opened.
  void OccupyAll() {
    for (std::promise<void>& gate : gates_) {
      Start(0, [opened = gate.get_future().share()] { opened.wait(); });
    }
    Await([this] { return pool_.counts().running == ReaderLimit::kMax; });
  }
  void OpenGates(size_t from) {
    for (size_t i = from; i < gates_.size(); ++i) gates_[i].set_value();
  }

  std::vector<std::promise<void>> gates_{ReaderLimit::kMax};
  std::atomic<int> wakes_{0};
  ReaderPool pool_{2, [this] { ++wakes_; }};
};

TEST(ReaderLimit, FollowsTheShareOfTheTimeThatJobsSleep) {
  ReaderLimit limit(2);
  EXPECT_EQ(limit.value(), 2u);
  for (const auto& [awake_us, expected] :
       std::vector<std::pair<int, size_t>>{{100, 20}, {0, 64}, {500, 4}, {1000, 2}}) {
    for (int i = 0; i < 200; ++i) limit.Add(microseconds(1000), microseconds(awake_us));
    EXPECT_EQ(limit.value(), expected);
  }
}

TEST_F(ReaderPoolTest, AWakeUpFollowsEveryJobThatWasNotTaken) {
  EXPECT_EQ(pool_.counts().threads, 0u);
  std::vector<int> runs(5000);
  size_t started = 0;
  for (size_t taken = 0; taken < runs.size();) {
    for (; started < runs.size() && started < taken + 1 + taken % 40; ++started) {
      Start(started % 3, [&runs, started] { ++runs[started]; });
    }
    Await([this] { return wakes_.exchange(0) > 0; });
    taken += pool_.TakeDone().size();
  }
  EXPECT_EQ(runs, std::vector<int>(runs.size(), 1));
}

TEST_F(ReaderPoolTest, JobsThatEndBeforeATurnShareOneWakeUp) {
  for (int i = 0; i < 100; ++i) Start(0, [] {});
  Await([this] { return pool_.counts().ended == 100 && pool_.counts().running == 0; });
  EXPECT_EQ(wakes_, 1);
  EXPECT_EQ(pool_.TakeDone().size(), 100u);
}

TEST_F(ReaderPoolTest, QueuesTakeTurnsWhenAllThreadsAreBusy) {
  OccupyAll();
  std::vector<int> order;
  for (const int job : {10, 11, 12, 20, 21, 30}) {
    Start(job / 10, [&order, job] { order.push_back(job); });
  }
  EXPECT_EQ(pool_.counts().threads, ReaderLimit::kMax);
  gates_[0].set_value();
  Await([this] { return pool_.counts().ended == 7; });
  EXPECT_EQ(order, (std::vector<int>{10, 20, 30, 11, 21, 12}));
  OpenGates(1);
}

TEST_F(ReaderPoolTest, DrainAwaitsRunningJobsAndDropsTheOthers) {
  OccupyAll();
  Start(0, [] { ADD_FAILURE() << "a dropped job ran"; });
  std::thread opener([this] {
    Await([this] { return pool_.counts().queued == 0; });
    OpenGates(0);
  });
  pool_.Drain();
  EXPECT_EQ(pool_.counts().ended, ReaderLimit::kMax);
  EXPECT_TRUE(pool_.TakeDone().empty());
  opener.join();
  Start(0, [] {});
  Await([this] { return !pool_.TakeDone().empty(); });
}

}  // namespace
}  // namespace rasputin::server
