// Commits orders together with their events and with adds to counters [T-65] [T-66].
//
// The events go into the ledgers of their partitions, which find one that is missing, extra or at
// another version. This class judges the keys. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_ORDER_BOOK_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_ORDER_BOOK_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/collections/log_ledger.h"
#include "tests/sim/collections/stage.h"

namespace rasputin::sim::collections {

class OrderBook {
 public:
  using Events = std::vector<std::pair<LogLedger*, LogLedger::Append*>>;

  explicit OrderBook(Stage* stage) : stage_(stage) {}

  // These two let time pass.
  void Prepare();
  void Finish();
  // The events belong to different partitions. There may be none.
  void Place(const Events& events, const Then& done);

 private:
  struct Order {
    txn::v1::CommitRequest commit;
    Events events;
    bool must_fail = false;
    bool unknown = false;
  };

  void Require(bool holds, const std::string& what) const;
  void Send(Order order, const Then& done);
  // Loses a race for a counter twice, so that its leader defers the adds for a while [T-71].
  void LoseCounter(const std::string& turn, const Then& done);
  void OnCommitted(const Order& order, const txn::v1::CommitResponse& response);

  Stage* const stage_;
  uint64_t counter_expires_ = 0;
  std::map<std::string, uint64_t> orders_;  // Each committed one has its version here.
  // Each counter has the amount and the sum of its adds, by version.
  std::map<std::string, std::map<uint64_t, std::pair<int64_t, int64_t>>> adds_;
  bool has_unknown_ = false;
};

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_ORDER_BOOK_H_
