// Describes one loop of a load: its settings, its result, and what its threads share.
//
// A closed loop starts an operation whenever one ends. An open loop starts them on a schedule, and
// measures latency from the intended start, so that a stall counts for all that it delays.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_LOOP_H_
#define RASPUTIN_CLIENT_CLI_BENCH_LOOP_H_

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/cli/bench/histogram.h"
#include "client/cli/bench/operation_source.h"
#include "client/cli/bench/routes.h"

namespace rasputin::client {

using LoopClock = std::chrono::steady_clock;

struct LoadOptions {
  uint32_t connections = 4;  // This many go to each address that is used.
  uint32_t threads = 1;      // At most one runs for each connection.
  bool pipeline = false;     // Operations travel in batches, except for scans.
  bool request_ids = false;
  std::chrono::milliseconds call_deadline = std::chrono::seconds(5);
};

struct LoopOptions {
  Mix mix;
  uint32_t outstanding = 1;  // An open loop falls behind its schedule rather than exceed this.
  uint64_t operations_per_second = 0;  // With 0 the loop is closed.
  std::chrono::milliseconds warmup{0};
  std::chrono::milliseconds duration{0};
  // The counted time is divided into this many intervals, and a range is split in each.
  uint32_t splits = 0;
  // This many streams follow all changes. A closed loop then pauses while they are, on average,
  // more than `outstanding` changes behind, so that it finds a rate which could last.
  uint32_t subscribers = 0;
  // The loop sets each key once instead, and repeats the sets that fail.
  bool every_key_once = false;
  // If this is not 0, the loop ends as soon as the calls under way have. It is optional.
  const std::atomic<int>* stop = nullptr;
};

struct LoopResult {
  uint64_t operations = 0;  // They succeeded within the counted time.
  uint64_t errors = 0;      // They failed after the warm-up, or brought the wrong content.
  // An open loop ended before it could start these. Their wait so far counts as their latency.
  uint64_t unsent = 0;
  std::string first_error;
  double seconds = 0;
  Histogram latency;
  // For each split, this is the longest latency of an operation that began in its interval.
  std::vector<uint64_t> split_stalls_ns;
  size_t ranges = 0;       // The directory listed this many when it was last read.
  uint64_t conflicts = 0;  // So often a transfer began again within the counted time.
  uint64_t events = 0;  // All subscribers together got this many changes within the counted time.
  Histogram delay;      // It runs from the start of a set to its arrival at a subscriber.
};

// Only the atomic fields and the routes change while the loop runs.
struct LoopState {
  bool IsStopped() const { return loop.stop != nullptr && loop.stop->load() != 0; }

  LoadOptions load;
  LoopOptions loop;
  uint64_t keys = 1;
  size_t value_bytes = 0;
  LoopClock::time_point began;
  LoopClock::time_point count_from;
  LoopClock::time_point count_until;
  std::atomic<uint64_t> next_new_key{0};
  std::atomic<uint64_t> progress{0};   // It counts all successes, also those of the warm-up.
  std::atomic<uint64_t> delivered{0};  // It counts all events, also those of the warm-up.
  std::atomic<bool> failed{false};     // An operation has failed since the routes were read.
  std::atomic<std::shared_ptr<const Routes>> routes;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_LOOP_H_
