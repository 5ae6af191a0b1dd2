// Measures the sets of one store with RocksDB.
//
// Each loop prints one line of JSON. `cpu_seconds` counts the whole process, including flushes and
// compactions.

#include <glog/logging.h>
#include <stdlib.h>
#include <time.h>

#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <string>

#include "absl/flags/flag.h"
#include "absl/flags/parse.h"
#include "absl/flags/usage.h"
#include "kv/engine/rocks_engine.h"
#include "tests/bench/turn/lone_store.h"

ABSL_FLAG(double, seconds, 10, "The length of each loop, and of the warm-up.");
ABSL_FLAG(uint32_t, rounds, 3, "The number of loops.");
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

void MeasureLoop(LoneStore* store) {
  const uint64_t writes_before = store->writes();
  const int64_t process_before = Nanoseconds(CLOCK_PROCESS_CPUTIME_ID);
  const double seconds = RunSets(store);
  const auto writes = static_cast<double>(store->writes() - writes_before);
  std::printf(
      "{\"threads\": 1, \"writes\": %.0f, \"writes_per_second\": %.0f, \"cpu_seconds\": %.3f}\n",
      writes, writes / seconds,
      static_cast<double>(Nanoseconds(CLOCK_PROCESS_CPUTIME_ID) - process_before) / 1e9);
  std::fflush(stdout);
}

void Measure(const LoneStore::Load& load, const std::string& folder) {
  kv::RocksOptions options;
  options.path = folder;
  options.flush_on_close = false;
  const std::unique_ptr<kv::Engine> engine = kv::OpenRocksEngine(options).value();
  LoneStore store(load, engine.get());
  RunSets(&store);
  for (uint32_t round = 0; round < absl::GetFlag(FLAGS_rounds); ++round) {
    MeasureLoop(&store);
  }
}

}  // namespace
}  // namespace rasputin::bench

int main(int argc, char** argv) {
  absl::SetProgramUsageMessage("Measures one store's sets, in $TMPDIR.");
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
