// Hands out ids for new client leases. It creates their collection if nobody has done so yet.
//
// Ids come from a block that this process has reserved, so none is used twice. Callers that find
// the block empty share one reservation. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LEASES_CLIENT_LEASE_IDS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LEASES_CLIENT_LEASE_IDS_H_

#include <cstdint>
#include <variant>

#include "server/front/client_leases/lease_ranges.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/single_flight.h"

namespace rasputin::server {

class CollectionFounder;

class ClientLeaseIds : public FrontPart {
 public:
  ClientLeaseIds(PartList* parts, MetaClient* meta, CollectionFounder* founder, LeaseRanges* ranges)
      : FrontPart(parts), meta_(meta), founder_(founder), ranges_(ranges) {}

  // Answers at once, or within a few seconds.
  Task<AnswerOr<uint64_t>> Take();

 private:
  // Reserves the next block, unless the cluster has too many leases.
  Task<RangeAnswer> Reserve();
  // Takes the steps that are missing. Each may be repeated, by any node.
  Task<RangeAnswer> MakeCollectionReady(Instant deadline);
  Task<uint64_t> CountLeases();

  MetaClient* const meta_;
  CollectionFounder* const founder_;
  LeaseRanges* const ranges_;
  uint64_t next_ = 0;
  uint64_t end_ = 0;
  SingleFlight<std::monostate, RangeAnswer> reservations_{&tasks_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LEASES_CLIENT_LEASE_IDS_H_
