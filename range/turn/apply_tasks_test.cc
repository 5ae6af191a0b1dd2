// Tests which replicas apply in tasks, and that the tasks' order changes nothing.

#include "range/turn/apply_tasks.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "range/testing/task_bench.h"

namespace rasputin::range {
namespace {

TEST(ApplyTasks, EveryOrderYieldsWhatApplyingWithoutTasksYields) {
  TaskBench serial(0);
  serial.context().task_cost_min = 0;
  const std::vector<std::string> expected = serial.ApplyAll(serial.leaders);
  EXPECT_EQ(expected.at(TaskBench::kRanges * TaskBench::kSetsPerRange - 1), "applied 10/6");
  for (uint64_t seed = 0; seed < 10; ++seed) {
    TaskBench bench(seed);
    EXPECT_EQ(bench.ApplyAll(bench.leaders), expected) << "seed " << seed;
    EXPECT_EQ(bench.tasks_run, seed == 0 ? 0 : TaskBench::kRanges);
  }
}

TEST(ApplyTasks, AFullBatchEndsAtTheSameEntriesWithAnyNumberOfThreads) {
  TaskBench alone(0);
  TaskBench forked(1);
  EXPECT_EQ(alone.ApplyAll(alone.leaders, 60), forked.ApplyAll(forked.leaders, 60));
  for (const Replica* leader : forked.leaders) {
    EXPECT_EQ(leader->applied().value(), 3u);
    EXPECT_TRUE(leader->HasApplicable());
  }
}

TEST(ApplyTasks, LittleWorkDoesNotFork) {
  TaskBench bench(1);
  bench.context().task_cost_min = StoreOptions().task_cost_min;
  bench.ApplyAll(bench.leaders);
  EXPECT_EQ(bench.tasks_run, 0u);
  for (const Replica* leader : bench.leaders) EXPECT_FALSE(leader->HasApplicable());
}

TEST(ApplyTasks, AReplicaThatIsListedTwiceJoinsOneTask) {
  TaskBench bench(1);
  std::vector<Replica*> list = {bench.leaders[0], bench.leaders[1], bench.leaders[0]};
  ASSERT_TRUE(bench.tasks.Plan(&list));
  EXPECT_EQ(bench.tasks.members().size(), 2u);
  EXPECT_EQ(list, std::vector<Replica*>{bench.leaders[0]});
}

TEST(ApplyTasks, AReplicaThatWillApplyACloseStaysOut) {
  TaskBench bench(1);
  Request close = bench.SetRequest("2");
  close.operation = kv::Operation::kClose;
  close.body.Clear();
  bench.Commit(bench.leaders[2], close);
  std::vector<Replica*> list = bench.leaders;
  ASSERT_TRUE(bench.tasks.Plan(&list));
  EXPECT_EQ(list, std::vector<Replica*>{bench.leaders[2]});
}

}  // namespace
}  // namespace rasputin::range
