// Checks the invariants that hold for one core between any two calls.
//
// One checker follows one core for its lifetime, so a restarted core needs a new checker.
// core_cluster.h checks the guarantees that span replicas. Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_TESTING_CORE_INVARIANTS_H_
#define RASPUTIN_CONSENSUS_CORE_TESTING_CORE_INVARIANTS_H_

#include <string>
#include <vector>

#include "consensus/core/core.h"
#include "consensus/core/ready.h"

namespace rasputin::consensus {

class CoreInvariants {
 public:
  // Violations are appended to `violations`. Both arguments must outlive the checker.
  CoreInvariants(const Core* core, std::vector<std::string>* violations);

  // Call this after every call on the core.
  void Check();
  // Call this with every Ready that is taken from the core.
  void CheckReady(const Ready& ready);

 private:
  void CheckRole();
  void CheckProgress();
  void CheckIndexes();
  void CheckDurableState();
  void Require(bool holds, const char* what);

  const Core* const core_;
  std::vector<std::string>* const violations_;
  HardState last_;
  Index last_commit_;
  Index last_applied_;
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_TESTING_CORE_INVARIANTS_H_
