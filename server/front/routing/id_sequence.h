// Numbers the calls, attempts, relayed requests and probes of one front end.
//
// Each process starts its ids at another random number. Otherwise a late reply to this store's
// previous process could pass for the answer to a new request. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_ID_SEQUENCE_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_ID_SEQUENCE_H_

#include <cstdint>

#include "api/base/random/splitmix64.h"

namespace rasputin::server {

class IdSequence {
 public:
  // With 62 bits, ids never overflow.
  explicit IdSequence(uint64_t seed) : next_((api::SplitMix64(seed) >> 2) + 1) {}

  // Never returns 0.
  uint64_t Next() { return next_++; }

 private:
  uint64_t next_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_ID_SEQUENCE_H_
