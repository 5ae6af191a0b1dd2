// Changes ranges, options and clocks during a run, and aims faults at transactions.
//
// Locks last for a millisecond, so the faults of the nemesis rarely meet one. The meddler strikes a
// coordinator just after a vote, and then changes the locked range. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_MEDDLER_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_MEDDLER_H_

#include <string>

#include "tests/sim/nemesis.h"
#include "tests/sim/transactions/promises.h"
#include "tests/sim/transactions/stage.h"

namespace rasputin::sim::transactions {

class Meddler {
 public:
  Meddler(Stage* stage, Promises* promises, const FaultPlan& plan)
      : stage_(stage), random_(stage->random), promises_(promises), plan_(plan) {}

  // It goes on until the stage is ending.
  void Start();
  void OnPrepared(range::RangeId range, int coordinator);
  // Splits, merges, moves or hands over some range, as far as the plan allows.
  void ChangeSomeRange();
  void Split(const std::string& key, Stage::Replied replied);
  void SetRetention(RealTime retention, const Stage::Replied& replied);

 private:
  void Repeat(RealTime interval_mean, const Then& action);
  void Strike(int number);
  void Change(range::RangeId id);
  void Merge(const range::RangeDescriptor& range);
  void EndHolds();
  void Drop(range::RangeId locked);

  Stage* const stage_;
  Random& random_;
  Promises* const promises_;
  const FaultPlan plan_;
  RealTime retention_ = 0;
  int open_updates_ = 0;  // Counts the changes of the retention that may still take effect.
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_MEDDLER_H_
