// Runs interactive transactions as the libraries do [T-96], and journals what every run has read.
//
// Each read is journalled together with all earlier reads of its run, whether the run commits or
// not. A loser waits for its turn [T-67], and gives up after a few runs. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_RUNS_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_RUNS_H_

#include <memory>
#include <string>

#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/transactions/reader.h"
#include "tests/sim/transactions/stage.h"
#include "tests/sim/transactions/writer.h"

namespace rasputin::sim::transactions {

class Runs {
 public:
  Runs(Stage* stage, Reader* reader, Writer* writer)
      : stage_(stage), random_(stage->random), reader_(reader), writer_(writer) {}

  // Draws one transaction, and runs it.
  void Act(const Then& then);

 private:
  struct Run;
  using Shared = std::shared_ptr<Run>;

  void DrawFunction(Run* run);
  // Takes the function's next step after a pause.
  void Continue(const Shared& run);
  void Read(const Shared& run, const Span& span);
  // Has the earlier reads checked, and gets `key` unless it is empty.
  void Check(const Shared& run, const std::string& key);
  void OnChecked(const Shared& run, const std::string& key, const txn::v1::CommitResponse& response,
                 Op* op);
  void Commit(const Shared& run);
  void Lose(const Shared& run, const std::string& queue);
  void AwaitTurn(const Shared& run, const std::string& queue);
  // Ends the transaction without a commit.
  void Leave(const Shared& run);

  Stage* const stage_;
  Random& random_;
  Reader* const reader_;
  Writer* const writer_;
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_RUNS_H_
