// The clients of etcd's leases. They grant, renew, inspect and revoke them, or let them run out.
//
// They note in the journal what was promised and what was reported. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_LEASES_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_LEASES_H_

#include <cstdint>

#include "tests/sim/collections/keyspace_journal.h"
#include "tests/sim/collections/keyspace_requests.h"
#include "tests/sim/collections/stage.h"

namespace rasputin::sim::collections::keyspace {

class LeaseClients {
 public:
  LeaseClients(Stage* stage, Journal* journal, Requests* requests)
      : stage_(stage), journal_(journal), requests_(requests) {}

  void Grant(const Then& done);
  void Act(const Then& done);
  // Renews each lease that may exist, and inspects it a little later.
  void RenewAll();
  // Lets time pass until all leases have run out.
  void AwaitExpiry();

 private:
  void Renew(int64_t id, const Then& done);
  void Inspect(int64_t id, const Then& done);
  void Revoke(int64_t id, const Then& done);
  void Promise(int64_t id, RealTime asked, int64_t ttl_seconds);
  void ReportGone(int64_t id);

  Stage* const stage_;
  Journal* const journal_;
  Requests* const requests_;
  int64_t last_id_ = 0;
};

}  // namespace rasputin::sim::collections::keyspace

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_LEASES_H_
