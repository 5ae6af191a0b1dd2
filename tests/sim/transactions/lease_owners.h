// Clients that grant leases, attach keys, keep the leases alive, and revoke or abandon them.
//
// They journal how long each lease was promised to last. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_LEASE_OWNERS_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_LEASE_OWNERS_H_

#include <cstdint>

#include "tests/sim/transactions/stage.h"
#include "tests/sim/transactions/writer.h"

namespace rasputin::sim::transactions {

class LeaseOwners {
 public:
  LeaseOwners(Stage* stage, Writer* writer) : stage_(stage), writer_(writer) {}

  // Writes a leased key with a new lease, with one that may have ended, or with none.
  void Act(const Then& then);
  // Returns the lease that was granted last, or 0.
  uint64_t latest() const { return latest_; }

 private:
  void Grant(const Then& then);
  void Attach(uint64_t lease, const Then& then);
  void Tend(uint64_t lease, RealTime ttl);
  void KeepAlive(uint64_t lease, RealTime ttl);
  void Revoke(uint64_t lease);
  void Promise(uint64_t lease, RealTime sent, RealTime ttl);

  Stage* const stage_;
  Writer* const writer_;
  uint64_t latest_ = 0;
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_LEASE_OWNERS_H_
