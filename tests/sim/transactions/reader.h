// Makes gets, scans, snapshots and watches, and journals their answers.
//
// Each function makes one call at some node, and calls back also if that fails. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_READER_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_READER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/transactions/promises.h"
#include "tests/sim/transactions/stage.h"

namespace rasputin::sim::transactions {

// Says which state a read asks for. At most one field is set; with none it is the newest.
struct Moment {
  uint64_t at = 0;
  RealTime staleness = 0;
  bool snapshot = false;  // Only scans take this and the next.
  bool each_page = false;
};

class Reader {
 public:
  // The facts of a failed read are empty.
  using Done = std::function<void(const std::vector<Fact>& facts, uint64_t version)>;

  Reader(Stage* stage, Promises* promises) : stage_(stage), promises_(promises) {}

  void Get(const std::string& key, Moment moment, Done done);
  void Scan(const Span& span, Moment moment, Done done);
  // Takes a snapshot, or prolongs the one at `at`. The version is 0 after a failure.
  void Snapshot(const Span& span, uint64_t at, std::function<void(uint64_t version)> done);
  void Watch(const Span& span, uint64_t after,
             std::function<void(bool changed, uint64_t version)> done);

 private:
  Op* Begin(const std::string& kind, Moment moment);
  void OnScan(const Op& asked, const Span& span, Moment moment, bool reverse, const Reply& reply,
              const Done& done);
  void CheckInvariants(const std::vector<Fact>& all);

  Stage* const stage_;
  Promises* const promises_;
  // Maps the version of each snapshot to its span and the start of its call.
  std::map<uint64_t, std::pair<Span, RealTime>> snapshots_;
};

// Returns the number at the start of the value. An absent account holds 0.
int64_t BalanceOf(const Fact& fact);

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_READER_H_
