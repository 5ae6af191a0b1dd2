// Lets a burst of puts, deletions and transactions wait at the node, before they are parsed [E-10].
//
// Each keyspace has three budgets, so that small requests pass those with many bytes or operations.
// Together the budgets let enough through to keep a leader busy, and less than fills its queue. The
// class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_REQUEST_BUDGETS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_REQUEST_BUDGETS_H_

#include <cstdint>
#include <map>
#include <utility>

#include "server/front/routing/budget_queue.h"
#include "server/front/tasks/scheduler.h"

namespace rasputin::server {

class RequestBudgets {
 public:
  // The share that a request needs.
  struct Demand {
    BudgetQueue* budget = nullptr;  // It lives as long as this object.
    uint64_t bytes = 0;
    // The response takes much memory for each operation too, so the share is kept until that is
    // sent. Any other request gives it back once it is decided.
    bool is_long = false;
  };

  explicit RequestBudgets(Scheduler* scheduler) : scheduler_(scheduler) {}

  // `elements` counts the comparisons and operations.
  Demand DemandOf(uint64_t keyspace, uint64_t bytes, int elements);

 private:
  enum class Kind : uint8_t { kSmall, kLarge, kLong };

  Scheduler* const scheduler_;
  std::map<std::pair<uint64_t, Kind>, BudgetQueue> budgets_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_REQUEST_BUDGETS_H_
