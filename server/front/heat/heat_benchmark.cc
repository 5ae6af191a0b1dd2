// Measures what the heat map costs a store that leads 10,000 ranges.
//
// Run it by hand: bazel run //server/front/heat:heat_benchmark. The first argument of each case is
// the number of busy ranges. The processor's caches are flushed before each step, as ten seconds of
// other work would do.

#include <benchmark/benchmark.h>

#include <algorithm>
#include <ctime>
#include <random>
#include <vector>

#include "server/front/heat/testing/heat_bench.h"

namespace rasputin::server {
namespace {

void FlushCaches() {
  static std::vector<char> memory(64 << 20);
  for (size_t i = 0; i < memory.size(); i += 64) ++memory[i];
  benchmark::ClobberMemory();
}

class LoadedStore {
 public:
  // The ranges get their ids and their places in memory in no order.
  explicit LoadedStore(int64_t busy) : ranges_({2}) {
    std::vector<size_t> keys;
    for (size_t key = 1; key < 10'000; ++key) keys.push_back(key);
    std::shuffle(keys.begin(), keys.end(), random_);
    for (const size_t key : keys) ranges_.push_back(bench.Split("customer/" + HeatBench::Key(key)));
    ranges_.resize(static_cast<size_t>(busy));
  }
  void ServeColumn() {
    for (const uint64_t range : ranges_) bench.Serve(range, 5 + random_() % 10, random_() % 4);
  }
  void Fill(int columns) {
    for (int column = 0; column < columns; ++column) {
      ServeColumn();
      bench.Pass(10'000);
    }
    ServeColumn();
    bench.Pass(5000);
  }

  HeatBench bench;

 private:
  std::mt19937 random_;
  std::vector<uint64_t> ranges_;
};

// Measures the end of a column, over an hour with all its roll-ups.
void Record(benchmark::State& state) {
  LoadedStore store(state.range(0));
  double seconds = 0;
  for (auto _ : state) {
    state.PauseTiming();
    store.ServeColumn();
    FlushCaches();
    state.ResumeTiming();
    const std::clock_t began = std::clock();
    store.bench.Pass(10'000);
    seconds += static_cast<double>(std::clock() - began) / CLOCKS_PER_SEC;
  }
  state.counters["percent_of_core"] =
      100 * seconds / (10.0 * static_cast<double>(state.iterations()));
}
BENCHMARK(Record)->Unit(benchmark::kMicrosecond)->Iterations(360)->Arg(0)->Arg(100)->Arg(10'000);

void RunWithNothingDue(benchmark::State& state) {
  HeatBench bench;
  HeatRecorder& recorder = bench.recorder(1);
  ClockReading now = bench.NowAt(1);
  for (auto _ : state) {
    benchmark::DoNotOptimize(now);
    recorder.Run(now);
  }
}
BENCHMARK(RunWithNothingDue);

// The second argument is the span in seconds.
template <typename Step>
void MeasureAnswer(benchmark::State& state, const Step& step) {
  LoadedStore store(state.range(0));
  store.Fill(static_cast<int>(state.range(1) / 10));
  admin::v1::GetHeatMapRequest request;
  request.set_span_seconds(static_cast<uint32_t>(state.range(1)));
  const auto reports = store.bench.Reports(request);
  const DirectorySample directory = SampleDirectory(store.bench.router(), request);
  for (auto _ : state) {
    state.PauseTiming();
    FlushCaches();
    state.ResumeTiming();
    benchmark::DoNotOptimize(step(&store.bench, request, reports, directory));
  }
  state.counters["report_bytes"] = static_cast<double>(reports.at(1)->ByteSizeLong());
}

// This runs in the event loop of each store.
void Report(benchmark::State& state) {
  MeasureAnswer(state, [](HeatBench* bench, const auto& request, const auto&, const auto&) {
    return bench->Reports(request);
  });
}

// This runs in the event loop of the node that is asked.
void Sample(benchmark::State& state) {
  MeasureAnswer(state, [](HeatBench* bench, const auto& request, const auto&, const auto&) {
    return SampleDirectory(bench->router(), request);
  });
}

void Merge(benchmark::State& state) {
  MeasureAnswer(
      state, [](HeatBench* bench, const auto& request, const auto& reports, const auto& directory) {
        return MergeHeat(request, bench->now_ms(), reports, directory);
      });
}

void Cases(benchmark::internal::Benchmark* cases) {
  cases->Unit(benchmark::kMicrosecond)->Iterations(20);
  cases->Args({10, 900})->Args({10'000, 900})->Args({200, 86'400});
}
BENCHMARK(Report)->Apply(Cases);
BENCHMARK(Merge)->Apply(Cases);
BENCHMARK(Sample)->Unit(benchmark::kMicrosecond)->Iterations(20)->Args({10, 900});

}  // namespace
}  // namespace rasputin::server

BENCHMARK_MAIN();
