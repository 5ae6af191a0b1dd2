// Tests forking and joining. Plain variables let the thread sanitizer check the order of accesses.

#include "server/os/background/worker_pool.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <thread>
#include <vector>

namespace rasputin::server {
namespace {

TEST(WorkerPool, RunsEachTaskOnceBeforeItReturns) {
  for (const size_t threads : {1, 2, 5}) {
    WorkerPool pool(threads);
    EXPECT_EQ(pool.threads(), threads);
    for (size_t fork = 0; fork < 3000; ++fork) {
      std::vector<int> runs(fork % 9);
      pool.ForEach(runs.size(), [&](size_t task) { ++runs[task]; });
      ASSERT_EQ(runs, std::vector<int>(runs.size(), 1));
    }
  }
}

TEST(WorkerPool, RunsAsManyTasksAtOnceAsItHasThreads) {
  WorkerPool pool(4);
  for (int fork = 0; fork < 10; ++fork) {
    std::atomic<int> begun{0};
    pool.ForEach(4, [&](size_t) {
      ++begun;
      while (begun < 4) std::this_thread::yield();
    });
  }
  EXPECT_EQ(pool.tasks_offered(), 40u);
  EXPECT_EQ(pool.tasks_taken(), 30u);
}

TEST(WorkerPool, WaitsForATaskThatOutlastsTheSpin) {
  WorkerPool pool(2);
  const std::thread::id caller = std::this_thread::get_id();
  std::atomic<bool> begun{false};
  bool ended = false;
  pool.ForEach(2, [&](size_t) {
    if (std::this_thread::get_id() == caller) {
      while (!begun) std::this_thread::yield();
    } else if (!begun.exchange(true)) {
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
      ended = true;
    }
  });
  EXPECT_TRUE(ended);
}

TEST(WorkerPool, LeavesASingleTaskToTheCaller) {
  WorkerPool pool(3);
  std::thread::id ran_in;
  pool.ForEach(1, [&](size_t) { ran_in = std::this_thread::get_id(); });
  EXPECT_EQ(ran_in, std::this_thread::get_id());
  EXPECT_EQ(pool.tasks_offered(), 0u);
}

}  // namespace
}  // namespace rasputin::server
