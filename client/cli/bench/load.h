// Runs loops against one cluster: it starts the workers and keeps their routes up to date.
//
// The code is the same for every system. It is not responsible for the bytes that are sent
// (protocol.h) nor for processor time (process_cpu.h). The object belongs to one thread.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_LOAD_H_
#define RASPUTIN_CLIENT_CLI_BENCH_LOAD_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/bench/clusters.h"
#include "client/cli/bench/link.h"
#include "client/cli/bench/loop.h"
#include "client/cli/bench/protocol.h"
#include "client/cli/bench/routes.h"
#include "client/cli/bench/workload.h"
#include "client/internal/session.h"

namespace rasputin::client {

// The thread that runs a loop calls these. Each may be empty.
struct LoopEvents {
  std::function<void()> counting_begins;
  std::function<void()> counting_ends;
  // It gets the operations so far, warm-up included, several times a second.
  std::function<void(uint64_t operations)> progress;
};

class Load {
 public:
  // The pointers must outlive the load. `new_link` is called once for each thread, and for the
  // subscribers of each loop.
  Load(const LoadOptions& options, const WorkloadOptions& workload, ClusterControl* cluster,
       const Protocol* protocol, const std::function<std::unique_ptr<Link>()>& new_link);

  // Finds the leaders. It must have succeeded once before the other functions are called.
  absl::Status Resolve();
  const std::vector<std::string>& addresses() const { return routes_->addresses; }
  const std::string& passed_over() const { return routes_->passed_over; }
  // Fails if the first loop cannot connect, or if a split or a subscription is refused. Other
  // errors are in the result.
  absl::StatusOr<LoopResult> Run(const LoopOptions& loop, const LoopEvents& events);

 private:
  // Begins a lookup unless one is under way, and waits briefly. Returns whether the routes are new.
  bool RefreshRoutes();
  void FollowDirectory(LoopState* state, const std::shared_future<void>& ended);
  absl::Status SplitOnSchedule(const LoopState& state);

  LoadOptions options_;
  const WorkloadOptions workload_;
  ClusterControl* const cluster_;
  const Protocol* const protocol_;
  const std::function<std::unique_ptr<Link>()> new_link_;
  std::vector<std::unique_ptr<Link>> links_;
  // The client ids of each thread last through all loops, as those of a service do.
  std::map<uint32_t, std::deque<Session>> sessions_;
  std::shared_ptr<const Routes> routes_;
  LoopClock::time_point routes_expire_;
  std::future<absl::StatusOr<Routes>> lookup_;  // It may outlast the loop that has begun it.
  bool has_connected_ = false;
  uint64_t next_new_key_;
  uint64_t next_split_key_ = 1;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_LOAD_H_
