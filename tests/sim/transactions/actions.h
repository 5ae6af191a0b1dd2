// Chooses what the clients do; Mix in load_options.h describes each action.
//
// An action is a few calls. It ends early if one of them fails. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_ACTIONS_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_ACTIONS_H_

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/transactions/lease_owners.h"
#include "tests/sim/transactions/reader.h"
#include "tests/sim/transactions/runs.h"
#include "tests/sim/transactions/rushes.h"
#include "tests/sim/transactions/stage.h"
#include "tests/sim/transactions/writer.h"

namespace rasputin::sim::transactions {

class Actions {
 public:
  struct Kind {
    const char* name;
    int Mix::*weight;
    void (Actions::*act)(const Then&);
  };
  static const std::vector<Kind>& Kinds();

  Actions(Stage* stage, Reader* reader, Writer* writer);

  // Starts several clients at once, unless too many still wait.
  void Burst();
  bool idle() const { return clients_ == 0; }

 private:
  using Facts = std::vector<Fact>;
  using Decide = std::function<std::vector<Write>(const Fact&, const Fact&)>;

  void Continue(int actions_left);
  void Submit(const char* kind, const Plan& plan, const Then& then);
  // Reads two keys, and commits what `decide` makes of them if they have not changed.
  void Update(const char* kind, const std::string& first, const std::string& second,
              const Decide& decide, const Then& then);
  Condition Unchanged(Fact fact);
  Write SomeWrite(int group);
  Branch SomeBranch();

  void Pay(const Then& then);
  void Append(const Then& then);
  void ChangeDuty(const Then& then);
  void PassToken(const Then& then);
  void CompareInterval(const Then& then);
  void CommitAnything(const Then& then);
  void CommitWithReceipt(const Then& then);
  void Sum(const Then& then);
  void WriteOne(const Then& then);
  void GetOne(const Then& then);
  void TakeSnapshot(const Then& then);
  void ReadOld(const Then& then);
  void Watch(const Then& then);
  void UseLease(const Then& then);
  void RunFunction(const Then& then);
  void Rush(const Then& then);

  Stage* const stage_;
  Random& random_;
  Reader* const reader_;
  Writer* const writer_;
  LeaseOwners leases_;
  Runs runs_;
  Rushes rushes_;
  std::vector<const Kind*> choices_;
  int clients_ = 0;
  // A set without an id may be under way for these keys. A second one could share its version.
  std::set<std::string> unguarded_;
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_ACTIONS_H_
