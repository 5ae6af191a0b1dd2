// Finds out whether a call has failed because too few stores of its range answer, and says so.
//
// The check uses only what this store has seen, and changes no outcome. During an election the
// stores still answer, so it finds nothing then. It is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_MAJORITY_CHECK_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_MAJORITY_CHECK_H_

#include <vector>

#include "api/route/router.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/peer_reach.h"
#include "server/front/routing/range_call.h"

namespace rasputin::server {

class MajorityCheck {
 public:
  // All pointers must outlive the object.
  MajorityCheck(StoreId self, const api::Router* router, const StorePort* store,
                const PeerReach* reach)
      : self_(self), router_(router), store_(store), reach_(reach) {}

  // If the answer has failed for want of a leader or of time, and its range lacks a majority, this
  // gives it the reason kNoMajority and a message that names the missing stores. An answer whose
  // range is not known has waited for the directory.
  void Explain(const ClockReading& now, RangeAnswer* answer) const;
  // Returns whether Explain would blame a lost majority for a failure at this range.
  bool IsLost(const ClockReading& now, RangeId range) const;

 private:
  // Returns the directory's range in the place of one that is not known, or null.
  const range::RangeDescriptor* RangeFor(RangeId range) const;
  // Returns the voters that do not answer, in ascending order.
  std::vector<StoreId> ListMissing(const ClockReading& now,
                                   const range::RangeDescriptor& range) const;

  const StoreId self_;
  const api::Router* const router_;
  const StorePort* const store_;
  const PeerReach* const reach_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_MAJORITY_CHECK_H_
