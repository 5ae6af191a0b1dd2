// Watches logs, forwarded requests and counters, and recognises the situations of transactions.
//
// It judges nothing, and is not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_PROTOCOL_WATCH_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_PROTOCOL_WATCH_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "kv/format/command.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "tests/sim/transactions/stage.h"

namespace rasputin::sim::transactions {

class ProtocolWatch {
 public:
  // It is called within the turn in which the first replica applies a prepare.
  using Prepared = std::function<void(range::RangeId range, int coordinator)>;

  ProtocolWatch(Stage* stage, Prepared prepared);

  void OnForward(int from, const server::ForwardRequest& request);
  // Call this often, because a process takes its counters with it.
  void ReadCounters();
  uint64_t splits() const { return splits_; }
  uint64_t merges() const { return merges_; }

 private:
  using RequestName = std::pair<uint64_t, uint64_t>;  // It has a client id and a sequence.

  struct Attempt {
    int coordinator = 0;
    uint64_t kills = 0;       // The coordinator's count when the attempt was first seen.
    size_t participants = 0;  // It is 0 until the primary is prepared.
    std::set<uint32_t> prepared;
    std::map<range::RangeId, uint64_t> leaders;  // The stores that proposed the prepares.
    std::set<int> lock_resolvers;
    bool resolved = false;
    size_t members = 0;              // It is 0 unless the primary of a group is prepared.
    std::set<RequestName> requests;  // These belong to the members of a group.
  };

  Attempt& Find(const storage::v1::TxnAttempt& id);
  void OnCommand(range::RangeId range, const kv::Command& command);
  void OnPrepare(range::RangeId range, const kv::Command& command);
  void OnResolve(range::RangeId range, const kv::Command& command);
  void OnGroupResolved(const Attempt& attempt, const storage::v1::TxnResolve& resolve);
  void OnRequest(const RequestName& request);
  void OnDescriptor(int node, const range::RangeDescriptor& range);

  Stage* const stage_;
  const Prepared prepared_;
  uint64_t splits_ = 0;
  uint64_t merges_ = 0;
  std::map<range::RangeId, consensus::Index> applied_;
  std::map<uint64_t, range::RangeDescriptor> ranges_;
  std::map<std::pair<uint64_t, uint64_t>, Attempt> attempts_;
  std::set<RequestName> grouped_;  // These requests were committed in groups.
  std::map<std::pair<int, uint64_t>, SituationCounts> counted_;  // The key names a process.
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_PROTOCOL_WATCH_H_
