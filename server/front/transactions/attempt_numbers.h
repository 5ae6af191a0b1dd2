// Gives each attempt of this node the client id and the sequences of its votes [T-9].
//
// A range remembers the last 1,024 sequences of a client id. So a further id is opened whenever a
// new attempt would displace the votes of one that is still at work. Few ids keep the ranges'
// session tables small. A displaced vote is safe, but may make an outcome unknown. Not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_ATTEMPT_NUMBERS_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_ATTEMPT_NUMBERS_H_

#include <cstdint>
#include <random>
#include <set>
#include <vector>

#include "kv/locks/lock_table.h"

namespace rasputin::server {

class AttemptNumbers {
 public:
  // `seed` must differ between processes. See TransactionOptions for `crowded_sequences`.
  AttemptNumbers(uint64_t seed, uint32_t crowded_sequences)
      : random_(seed), crowded_sequences_(crowded_sequences) {}

  kv::AttemptId Begin(uint64_t participants);
  void End(const kv::AttemptId& attempt) { at_work_.erase(attempt); }
  bool IsAtWork(const kv::AttemptId& attempt) const { return at_work_.count(attempt) != 0; }

 private:
  // Returns the next attempt of a client id that has room for this many votes, if possible.
  kv::AttemptId* Choose(uint64_t participants);

  std::mt19937_64 random_;
  const uint32_t crowded_sequences_;
  std::vector<kv::AttemptId> next_;  // There is one for each client id.
  std::set<kv::AttemptId> at_work_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_ATTEMPT_NUMBERS_H_
