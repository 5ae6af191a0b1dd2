// Six ranges with committed sets, which ApplyTasks applies with its tasks in a chosen order.
//
// A test makes one object for each order, and compares what they yield.

#ifndef RASPUTIN_RANGE_TESTING_TASK_BENCH_H_
#define RASPUTIN_RANGE_TESTING_TASK_BENCH_H_

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/engine/workers.h"
#include "range/testing/replica_bench.h"
#include "range/turn/apply_tasks.h"

namespace rasputin::range {

class TaskBench final : public ReplicaBench, private kv::Workers {
 public:
  static constexpr size_t kRanges = 6;
  static constexpr size_t kSetsPerRange = 4;

  // The seed chooses the order of the tasks. With 0 the store has a single thread.
  explicit TaskBench(uint64_t seed) : seed_(seed) {
    forking_ports_.workers = this;
    context().ports = &forking_ports_;
    context().task_cost_min = 1;
    for (size_t i = 0; i < kRanges; ++i) {
      leaders.push_back(AddLeader(Range(5 + i, absl::StrCat(i), absl::StrCat(i + 1), {1})));
      for (size_t set = 0; set < kSetsPerRange; ++set) {
        Request request = SetRequest(absl::StrCat(i, "/", set % 2));
        request.id = {/*client_id=*/7, 1 + set, 0, static_cast<uint64_t>(now.wall_us / 1000)};
        Commit(leaders.back(), std::move(request));
      }
    }
    calls_.clear();
  }

  using ReplicaBench::SetRequest;
  ReplicaContext& context() { return replicas.context(); }
  void Commit(Replica* leader, Request request) {
    request.range = leader->range();
    leader->Submit(now, std::move(request), outbox.answers());
    Replicate(leader);
  }

  // Applies what the tasks take of `list`, and then the rest. Returns the calls of the observer,
  // the answers and all rows, in their order.
  std::vector<std::string> ApplyAll(std::vector<Replica*> list, uint64_t bytes_max = 1 << 20) {
    ApplyResults results;
    if (tasks.Plan(&list)) CHECK(tasks.Run(bytes_max, &batch, &results).ok());
    for (Replica* rest : list) CHECK(rest->ApplyCommitted(&batch, &results, bytes_max).ok());
    CHECK(batch.Commit().ok());
    std::vector<std::string> seen = std::exchange(calls_, {});
    for (const Answer& answer : results.answers) {
      CHECK(answer.response.outcome == Outcome::kOk) << answer.response.message;
      seen.emplace_back(answer.response.body);
    }
    const auto note = [&](auto key, auto value) { seen.push_back(absl::StrCat(key, "=", value)); };
    CHECK(batch.ForEach("", "", note).ok());
    return seen;
  }

  std::vector<Replica*> leaders;
  ApplyTasks tasks{&context()};
  size_t tasks_run = 0;

 private:
  void ForEach(size_t count, absl::FunctionRef<void(size_t)> task) override {
    std::vector<size_t> order(count);
    std::iota(order.begin(), order.end(), 0);
    for (uint64_t i = 0; i < seed_ * 71; ++i) std::next_permutation(order.begin(), order.end());
    for (const size_t number : order) task(number);
    tasks_run += count;
  }
  size_t threads() const override { return seed_ == 0 ? 1 : 2; }
  void OnApplied(RangeId range, consensus::Index index, consensus::Term,
                 const absl::Cord&) override {
    calls_.push_back(absl::StrCat("applied ", range.value(), "/", index.value()));
  }
  void TestBody() override {}

  const uint64_t seed_;
  Ports forking_ports_ = ports;
  std::vector<std::string> calls_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_TASK_BENCH_H_
