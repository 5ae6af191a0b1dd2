// Sends commits and single writes, repeats them through other nodes, and journals their answers.
//
// A request with an id is repeated until its fate is known, and all its answers must agree. The
// class does not choose what to write (actions.h). Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_WRITER_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_WRITER_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "rasputin/txn/v1/txn.pb.h"
#include "rasputin/type/v1/request.pb.h"
#include "tests/sim/transactions/stage.h"

namespace rasputin::sim::transactions {

struct Branch {
  std::vector<std::string> gets{};
  std::vector<Write> writes{};  // The writer makes values unique by a suffix, except a counter's.
};

// Compares one key, or with `span` all keys of an interval.
struct Condition {
  std::vector<Fact> facts;
  std::optional<Span> span{};
};

void FillComparison(const Condition& condition, const std::string& collection,
                    txn::v1::Comparison* out);

struct Plan {
  // A single call takes the first write, and a cas also the first condition.
  Rpc method = Rpc::kTxnCommit;
  std::vector<Condition> conditions;
  Branch operations;
  Branch otherwise;
  bool has_event = false;  // `operations` also appends a record.
  std::string turn;
  int node = -1;  // The request goes there first. With -1 the node is drawn.
  // With either of these the fate may stay unknown, so the plan must be one set or write a receipt.
  bool without_id = false;
  bool into_dropped = false;
};

class Writer {
 public:
  using Done = std::function<void(const Op&)>;

  explicit Writer(Stage* stage) : stage_(stage) {}

  // Calls `done` after the first reply, whatever that says. Returns the journal's entry.
  const Op& Submit(const std::string& kind, Plan plan, Done done);
  // Describes a request that is still being sent, or returns "".
  std::string Unsettled() const;

 private:
  struct Request;

  type::v1::RequestId NextId();
  void Send(const std::shared_ptr<Request>& request, RealTime delay, int node);
  void OnReply(const std::shared_ptr<Request>& request, const Reply& reply);
  void OnAnswer(Request* request, const Reply& reply);

  Stage* const stage_;
  std::vector<type::v1::RequestId> idle_sessions_;
  std::map<std::string, std::string> unsettled_;  // Maps names to the last error.
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_WRITER_H_
