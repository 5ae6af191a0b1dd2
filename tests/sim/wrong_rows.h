// Writes rows into replicas behind the stores' backs, which only a comparison can find.
//
// Nobody reads these rows, so all other checks hold. Where no majority agrees, this class decides
// like an operator. The run's final check demands equal replicas. The class is not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_WRONG_ROWS_H_
#define RASPUTIN_TESTS_SIM_WRONG_ROWS_H_

#include "tests/sim/cluster.h"
#include "tests/sim/random.h"

namespace rasputin::sim {

class WrongRows {
 public:
  WrongRows(Cluster* cluster, const Random& random) : cluster_(cluster), random_(random) {}

  // Writes rows until `until`, and settles disputes for good.
  void Run(RealTime until);

 private:
  void WriteRow(Node* node);
  void SettleDisputes(Node* node);

  Cluster* const cluster_;
  Random random_;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_WRONG_ROWS_H_
