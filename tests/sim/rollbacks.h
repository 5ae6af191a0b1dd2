// Puts stores back to an older copy of their log, their state or both, one at a time [S-10].
//
// Copies are taken at random instants, from running and from stopped stores. A log is put back only
// once the others have durably heard of something later, because no protocol can notice it before.
// quarantine.h replaces a store that was found. The class is not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_ROLLBACKS_H_
#define RASPUTIN_TESTS_SIM_ROLLBACKS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "tests/sim/cluster.h"
#include "tests/sim/nemesis.h"
#include "tests/sim/quarantine.h"
#include "tests/sim/random.h"

namespace rasputin::sim {

struct WorkloadOptions;

// Adds this fault to what a seed drew; see SimulationOptions::adjust.
void DrawRollbacks(ClusterOptions* cluster, WorkloadOptions* workload, FaultPlan* plan);

class Rollbacks {
 public:
  Rollbacks(Cluster* cluster, Quarantine* quarantine, const Random& random)
      : cluster_(cluster), quarantine_(quarantine), random_(random) {}

  void Start();
  // Puts no more stores back.
  void Stop() { stopped_ = true; }
  // Returns whether each store that was put back is replaced, or had lost nothing.
  bool Whole() const { return !is_back_ && !quarantine_->Busy(); }
  // Counts what was put back, and what became of it.
  const std::map<std::string, uint64_t>& totals() const { return totals_; }

 private:
  void TakeCopy();
  bool MayPutBack() const;
  void PutBack();
  void Follow();

  Cluster* const cluster_;
  Quarantine* const quarantine_;
  Random random_;
  bool stopped_ = false;
  int victim_ = -1;
  bool with_log_ = false;
  bool with_state_ = false;
  bool is_back_ = false;
  RealTime due_ = 0;
  std::unique_ptr<consensus::log::MemoryDirectory> log_;
  std::map<std::string, std::string> rows_;
  std::map<std::string, uint64_t> totals_;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_ROLLBACKS_H_
