// The benchmark: which loops run in which order, and what is measured around them.
//
// One or two systems; with two, their loops alternate (A B A B), so that what else the machine does
// hits both. Not responsible for showing results (report.h). Blocking; one run per process at a
// time.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_BENCH_H_
#define RASPUTIN_CLIENT_CLI_BENCH_BENCH_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/bench/loop.h"
#include "client/cli/bench/operation_source.h"
#include "client/cli/bench/process_cpu.h"
#include "client/cli/bench/workload.h"
#include "client/internal/tls/credentials.h"

namespace rasputin::client {

struct BenchOptions {
  std::vector<std::string> rasputin;  // Endpoints; empty: not driven.
  std::vector<std::string> etcd;      // The same.
  Credentials rasputin_credentials;
  Credentials etcd_credentials;
  std::vector<Mix> operations;
  std::vector<uint32_t> outstanding;
  WorkloadOptions workload;
  LoadOptions load;
  std::chrono::milliseconds warmup = std::chrono::seconds(2);
  std::chrono::milliseconds duration = std::chrono::seconds(10);
  uint32_t rounds = 1;
  uint64_t operations_per_second = 0;  // With 0 the loops are closed.
  uint32_t ranges = 1;                 // The keys are divided into so many ranges first.
  uint32_t splits = 0;                 // So many splits happen during each loop.
  uint32_t subscribers = 0;            // See LoopOptions.
  bool lean_client = false;            // Calls go through http2_link.h instead of the gRPC library.
  bool skip_load = false;              // The keys are there already.
  // Whose CPU is counted; empty: who listens on the addresses used. Names that begin with "etcd"
  // belong to etcd.
  std::vector<ServerProcess> processes;
  // Not 0: the benchmark ends with an error soon. Optional.
  const std::atomic<int>* stop = nullptr;
};

// One loop and what the machine did meanwhile.
struct Measurement {
  LoopResult loop;
  double client_cpu_seconds = 0;
  std::vector<std::pair<std::string, double>> server_cpu_seconds;  // By process.
  // The threads of one name are added up over all servers.
  std::map<std::string, double> thread_cpu_seconds;
  // Share of all processors that other processes took while it was measured.
  double others_share = 0;
};

struct BenchRow {
  std::string system;
  Mix operation;
  uint32_t outstanding = 0;
  std::vector<Measurement> rounds;
};

// `live`: a line that replaces the last one, several times a second; `done`: a line for each
// finished loop. Both may be empty. Rows in the order of operations, outstanding, systems. Error: a
// system cannot be reached.
absl::StatusOr<std::vector<BenchRow>> RunBench(const BenchOptions& options,
                                               const std::function<void(const std::string&)>& live,
                                               const std::function<void(const std::string&)>& done);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_BENCH_H_
