// Serves ListHolds and EndHolds of CollectionService [T-63].
//
// Both ask the ranges instead of the nodes, so they also find those of nodes that have died or
// restarted. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_PROTECTED_TIMESTAMP_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_PROTECTED_TIMESTAMP_CALLS_H_

#include <cstdint>
#include <string>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/history/range_closer.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class ProtectedTimestampCalls : public FrontPart {
 public:
  ProtectedTimestampCalls(PartList* parts, const FrontOptions* options, api::Router* router,
                          MetaClient* meta, RangeCloser* closer)
      : FrontPart(parts), options_(options), router_(router), meta_(meta), closer_(closer) {}

  Task<CallResult> ListHolds(OpenCall call, admin::v1::ListHoldsRequest request);
  Task<CallResult> EndHolds(OpenCall call, admin::v1::EndHoldsRequest request);

 private:
  struct Found {
    uint64_t collection = 0;
    RangeCloser::Result ranges;
  };

  // Asks all ranges of the collection.
  Task<AnswerOr<Found>> Find(std::string name, Instant deadline);

  const FrontOptions* const options_;
  api::Router* const router_;
  MetaClient* const meta_;
  RangeCloser* const closer_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_PROTECTED_TIMESTAMP_CALLS_H_
