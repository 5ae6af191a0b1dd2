// Adds up what the calls of a node wait for; see admin.v1.Wait.
//
// The parts of the front end fill a tally when an operator asks. Each examines a bounded number of
// its calls, so the question costs a turn little however busy the node is. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_WAIT_TALLY_H_
#define RASPUTIN_SERVER_FRONT_PORTS_WAIT_TALLY_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <tuple>
#include <vector>

#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::server {

class WaitTally {
 public:
  static constexpr size_t kExaminedMax = 4096;

  struct Entry {
    admin::v1::Waiter waiter = admin::v1::WAITER_UNSPECIFIED;
    absl::string_view waits_for;  // It must outlive the tally, as a literal does.
    uint64_t collection_id = 0;
    uint64_t range_id = 0;
    consensus::Duration waited{};
    bool idle = false;
  };

  void Add(const Entry& entry, uint64_t count = 1);
  // Accounts for those of `total` calls that lie beyond kExaminedMax.
  void AddUnexamined(admin::v1::Waiter waiter, size_t total);
  // Returns the longest waits that are not idle first, and then the most numerous.
  std::vector<admin::v1::Wait> Worst(size_t max) const;

 private:
  using Key = std::tuple<admin::v1::Waiter, absl::string_view, uint64_t, uint64_t, bool>;
  struct Sum {
    uint64_t count = 0;
    consensus::Duration longest{};
  };

  std::map<Key, Sum> sums_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_WAIT_TALLY_H_
