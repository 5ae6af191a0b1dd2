// Simulates the loss of a majority, and the recovery from one survivor, under connected clients.
//
// Writers, subscribers and watchers run throughout, and know nothing of the disaster. The survivor
// is revived by range/offline on its simulated disks. In the end, each client's copy must equal the
// cluster's rows [T-40]. A run depends only on its seed.

#ifndef RASPUTIN_TESTS_SIM_RECOVERY_RUN_H_
#define RASPUTIN_TESTS_SIM_RECOVERY_RUN_H_

#include <cstdint>
#include <map>
#include <string>

namespace rasputin::sim {

struct RecoveryReport {
  std::string violation;  // It is empty if there was none.
  std::map<std::string, uint64_t> totals;
};

// With `keyspace`, a client also writes to a keyspace, whose revisions must never repeat [E-16],
// and whose term must never fall [E-20].
RecoveryReport RunRecovery(uint64_t seed, bool trace = false, bool keyspace = false);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_RECOVERY_RUN_H_
