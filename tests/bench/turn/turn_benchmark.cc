// Measures the sets of one store with RocksDB, in loops with one and two threads in turn.
//
// Each loop prints one line of JSON. `cpu_seconds` counts the whole process, including flushes and
// compactions. `serial_share` is the part of the turns' processor time that lies outside of tasks.
// A store with one thread does not fork, so its share is 1.

#include <glog/logging.h>
#include <stdlib.h>
#include <time.h>

#include <atomic>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <string>

#include "absl/flags/flag.h"
#include "absl/flags/parse.h"
#include "absl/flags/usage.h"
#include "kv/engine/rocks_engine.h"
#include "kv/engine/workers.h"
#include "server/os/background/worker_pool.h"
#include "tests/bench/turn/lone_store.h"

ABSL_FLAG(double, seconds, 10, "The length of each loop, and of the warm-up.");
ABSL_FLAG(uint32_t, rounds, 3, "Each round has a loop with one thread and a loop with two.");
ABSL_FLAG(uint32_t, ranges, 1000, "The number of ranges.");
ABSL_FLAG(uint32_t, keys, 100000, "The number of keys in all ranges together.");
ABSL_FLAG(uint32_t, outstanding, 512, "The number of sets that are under way.");

namespace rasputin::bench {
namespace {

constexpr size_t kValueBytes = 256;

int64_t Nanoseconds(clockid_t clock) {
  timespec time{};
  CHECK_EQ(clock_gettime(clock, &time), 0);
  return int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
}

// Passes tasks to a pool whose size can change between turns, and sums their processor time.
class MeteredWorkers final : public kv::Workers {
 public:
  void Reset(size_t threads) {
    pool_ = std::make_unique<server::WorkerPool>(threads);
    forked_ns_ = 0;
    tasks_ns_ = 0;
  }
  void ForEach(size_t count, absl::FunctionRef<void(size_t)> task) override {
    const int64_t forked_at = Nanoseconds(CLOCK_THREAD_CPUTIME_ID);
    pool_->ForEach(count, [&](size_t number) {
      const int64_t began = Nanoseconds(CLOCK_THREAD_CPUTIME_ID);
      task(number);
      tasks_ns_ += Nanoseconds(CLOCK_THREAD_CPUTIME_ID) - began;
    });
    forked_ns_ += Nanoseconds(CLOCK_THREAD_CPUTIME_ID) - forked_at;
  }
  size_t threads() const override { return pool_->threads(); }

  // `caller_ns` is the processor time that the calling thread has used since Reset.
  double SerialShare(int64_t caller_ns) const {
    const auto serial = static_cast<double>(caller_ns - forked_ns_);
    return serial / (serial + static_cast<double>(tasks_ns_));
  }

 private:
  std::unique_ptr<server::WorkerPool> pool_ = std::make_unique<server::WorkerPool>(1);
  int64_t forked_ns_ = 0;
  std::atomic<int64_t> tasks_ns_{0};
};

// Returns how many seconds it took, which is at least --seconds.
double RunSets(LoneStore* store) {
  const int64_t began = Nanoseconds(CLOCK_MONOTONIC);
  double seconds = 0;
  while (seconds < absl::GetFlag(FLAGS_seconds)) {
    store->Step();
    seconds = static_cast<double>(Nanoseconds(CLOCK_MONOTONIC) - began) / 1e9;
  }
  return seconds;
}

void MeasureLoop(size_t threads, MeteredWorkers* workers, LoneStore* store) {
  workers->Reset(threads);
  const uint64_t writes_before = store->writes();
  const int64_t process_before = Nanoseconds(CLOCK_PROCESS_CPUTIME_ID);
  const int64_t caller_before = Nanoseconds(CLOCK_THREAD_CPUTIME_ID);
  const double seconds = RunSets(store);
  const auto writes = static_cast<double>(store->writes() - writes_before);
  std::printf(
      "{\"threads\": %zu, \"writes\": %.0f, \"writes_per_second\": %.0f, \"cpu_seconds\": %.3f, "
      "\"serial_share\": %.3f}\n",
      threads, writes, writes / seconds,
      static_cast<double>(Nanoseconds(CLOCK_PROCESS_CPUTIME_ID) - process_before) / 1e9,
      workers->SerialShare(Nanoseconds(CLOCK_THREAD_CPUTIME_ID) - caller_before));
  std::fflush(stdout);
}

void Measure(const LoneStore::Load& load, const std::string& folder) {
  kv::RocksOptions options;
  options.path = folder;
  options.flush_on_close = false;
  const std::unique_ptr<kv::Engine> engine = kv::OpenRocksEngine(options).value();
  MeteredWorkers workers;
  LoneStore store(load, engine.get(), &workers);
  RunSets(&store);
  for (uint32_t round = 0; round < absl::GetFlag(FLAGS_rounds); ++round) {
    // The engine grows, so neither number of threads may always come first.
    MeasureLoop(1 + round % 2, &workers, &store);
    MeasureLoop(2 - round % 2, &workers, &store);
  }
}

}  // namespace
}  // namespace rasputin::bench

int main(int argc, char** argv) {
  absl::SetProgramUsageMessage("Compares one store's sets with one and two threads, in $TMPDIR.");
  absl::ParseCommandLine(argc, argv);
  const rasputin::bench::LoneStore::Load load{
      absl::GetFlag(FLAGS_ranges), absl::GetFlag(FLAGS_keys), rasputin::bench::kValueBytes,
      absl::GetFlag(FLAGS_outstanding)};
  if (load.ranges == 0 || load.keys == 0 || load.outstanding == 0 ||
      !(absl::GetFlag(FLAGS_seconds) > 0)) {
    std::fprintf(stderr, "--seconds, --ranges, --keys and --outstanding must be above 0\n");
    return 2;
  }
  std::string folder = std::filesystem::temp_directory_path() / "turn_benchmark.XXXXXX";
  PCHECK(mkdtemp(folder.data()) != nullptr) << folder;
  rasputin::bench::Measure(load, folder);
  std::filesystem::remove_all(folder);
  return 0;
}
