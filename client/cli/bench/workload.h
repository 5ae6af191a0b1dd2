// Defines the keys and values of the benchmark. The functions are thread-safe.
//
// The operations on them are in operation_source.h.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_WORKLOAD_H_
#define RASPUTIN_CLIENT_CLI_BENCH_WORKLOAD_H_

#include <cstddef>
#include <cstdint>
#include <string>

namespace rasputin::client {

struct WorkloadOptions {
  uint64_t keys = 100000;
  size_t value_bytes = 256;
  // Rasputin only.
  std::string collection = "default";
  // Operations go to the nodes in turn instead of to leaders.
  bool any_node = false;
  uint64_t cluster_id = 0;  // See ClientOptions.
  std::string tag{};        // The calls that are measured carry it.
};

// The keys all have 16 bytes, and each its own value of incompressible bytes.
std::string BenchKey(uint64_t index);
std::string BenchValue(uint64_t index, size_t bytes);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_WORKLOAD_H_
