// Groups the stores of a run into machines, gives one of them a wrong clock, and lets them grow.
//
// The faults that siblings share are in nemesis.h, their losses in store_fates.h, and the checks in
// checkers.h. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_MACHINES_H_
#define RASPUTIN_TESTS_SIM_MACHINES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "rasputin/peer/v1/peer.pb.h"
#include "tests/sim/caller.h"
#include "tests/sim/cluster.h"
#include "tests/sim/nemesis.h"
#include "tests/sim/random.h"
#include "tests/sim/store_fates.h"
#include "tests/sim/workload.h"

namespace rasputin::sim {

// Turns what a seed of the safety mode drew into a run with machines.
void DrawMachines(ClusterOptions* cluster, WorkloadOptions* workload, FaultPlan* plan);

class Machines {
 public:
  // `endpoint` is that of the stores that join.
  Machines(Cluster* cluster, const FaultPlan& plan, int endpoint, const Random& random);

  void Start();
  // Sets the wrong clock right. A store that has begun to join goes on.
  void Stop();
  bool IsJoining() const { return join_.has_value(); }
  void AddTotals(const StoreFates::Counters& fates, std::map<std::string, uint64_t>* totals) const;

 private:
  void Act();
  void SetOddClock(int64_t error_ms);
  void Gain();
  void Join(int machine);
  void CountMove(const range::RangeDescriptor& descriptor);

  Cluster* const cluster_;
  const FaultPlan plan_;
  Random random_;
  Caller caller_;
  int odd_ = 0;  // This machine has the wrong clock.
  int64_t odd_error_ms_ = 0;
  bool stopped_ = false;
  std::optional<peer::v1::JoinRequest> join_;
  std::map<uint64_t, uint64_t> counted_;  // Holds the generation of each range's last counted move.
  std::map<std::string, uint64_t> totals_;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_MACHINES_H_
