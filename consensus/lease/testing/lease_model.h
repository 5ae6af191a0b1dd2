// A randomized test model that runs real StoreLeases objects over faulty networks, clocks and
// disks. Only the model knows the real time.
//
// A run depends only on its options. It first injects random faults and then stops, leaving some
// links cut. After every event it checks that no store relies on a withdrawn promise. At the end it
// checks that exactly the two-way links carry support. Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_LEASE_TESTING_LEASE_MODEL_H_
#define RASPUTIN_CONSENSUS_LEASE_TESTING_LEASE_MODEL_H_

#include <cstdint>
#include <memory>
#include <ostream>
#include <string>

namespace rasputin::consensus::lease {

struct LeaseModelOptions {
  uint64_t seed = 1;
  int stores = 3;
  // An operator may withdraw the promises given to a crashed store [S-9]. kWithdrawsFromAnybody
  // also withdraws them from live stores, which the rule forbids.
  enum class Operator { kNone, kWithdrawsFromDead, kWithdrawsFromAnybody };
  Operator operator_action = Operator::kNone;
  // If it is set, the run ends by printing its traces there (lease_trace.h). It is not owned.
  std::ostream* traces = nullptr;
};

struct LeaseModelResult {
  std::string violation;  // Empty if nothing was violated.
  // These counters let a test notice a run in which nothing happens.
  uint64_t events = 0;
  uint64_t checks_supported = 0;  // Checks made while some store counted on another.
  uint64_t withdrawals = 0;
  uint64_t crashes = 0;
  uint64_t suspensions = 0;
  uint64_t disk_stalls = 0;
  uint64_t withdrawn_early = 0;  // Promises that the operator withdrew [S-9].
};

class LeaseModel {
 public:
  explicit LeaseModel(const LeaseModelOptions& options);
  ~LeaseModel();

  LeaseModelResult Run();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::consensus::lease

#endif  // RASPUTIN_CONSENSUS_LEASE_TESTING_LEASE_MODEL_H_
