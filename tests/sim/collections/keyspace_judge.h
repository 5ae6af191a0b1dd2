// Judges a journal by the sequential store.
//
// The changes that the keyspace has listed claim an order. The judge trusts none of them: each
// revision must be exactly what one request or the end of one lease does at that point. Then each
// answer must be the store's at its revision, and that revision must fit real time. It is pure.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_JUDGE_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_JUDGE_H_

#include <cstdint>
#include <map>
#include <string>

#include "tests/sim/collections/keyspace_journal.h"

namespace rasputin::sim::collections::keyspace {

struct Verdict {
  std::string guarantee;  // It is empty if all is well.
  std::string details;
  std::map<std::string, uint64_t> totals;  // Counts what was checked.
  uint64_t unknown_writes_executed = 0;
  uint64_t expiries = 0;
};

// Returns the first violation. The model must have all revisions that clients have seen.
Verdict JudgeKeyspace(const Journal& journal);

}  // namespace rasputin::sim::collections::keyspace

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_KEYSPACE_JUDGE_H_
