// Draws requests of etcd's API over a few keys, so that they conflict often.
//
// Revisions and leases are chosen from what the journal knows. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_REQUESTS_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_REQUESTS_H_

#include <cstdint>
#include <string>

#include "tests/sim/collections/keyspace_journal.h"
#include "tests/sim/random.h"

namespace rasputin::sim::collections::keyspace {

class Requests {
 public:
  // `leased_percent` of the puts name a lease.
  Requests(Random* random, const Journal* journal, int64_t keys, int64_t leased_percent)
      : random_(*random), journal_(*journal), keys_(keys), leased_percent_(leased_percent) {}

  // Each value is unique.
  pb::PutRequest Put();
  pb::DeleteRangeRequest Delete();
  // With `in_key_order`, it has no sort and no filters.
  pb::RangeRequest Range(bool in_key_order = false);
  pb::TxnRequest Txn(int depth = 2);
  pb::WatchCreateRequest Watch();
  // Returns one of the newest leases, or 0 if there are none.
  int64_t Lease();

 private:
  std::string Key();
  // Returns "" for a single key with the chance `single`.
  std::string End(const std::string& key, double single);
  int64_t Revision();
  pb::Compare Compare();

  Random& random_;
  const Journal& journal_;
  const int64_t keys_;
  const int64_t leased_percent_;
  uint64_t values_ = 0;
};

}  // namespace rasputin::sim::collections::keyspace

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_REQUESTS_H_
