// Sends many commits to one node at once, so that it commits them in groups [T-95].
//
// They either meet on one counter and build on each other's writes, or have keys of their own in
// the same ranges. The judge treats each as a commit like any other. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_RUSHES_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_RUSHES_H_

#include <string>

#include "tests/sim/transactions/lease_owners.h"
#include "tests/sim/transactions/stage.h"
#include "tests/sim/transactions/writer.h"

namespace rasputin::sim::transactions {

class Rushes {
 public:
  Rushes(Stage* stage, Writer* writer, const LeaseOwners* leases)
      : stage_(stage), random_(stage->random), writer_(writer), leases_(leases) {}

  // Calls back when each commit has had its first reply.
  void Act(const Then& then);

 private:
  Write WriteOf(const std::string& key);
  Plan OnOwnKeys(int member);
  // `last` is what an earlier commit of the rush writes to the key that they all may compare.
  Plan OnCounter(int group, const Write& last);
  void AddLeasedKey(int group, Plan* plan);

  Stage* const stage_;
  Random& random_;
  Writer* const writer_;
  const LeaseOwners* const leases_;
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_RUSHES_H_
