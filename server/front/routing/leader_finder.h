// Finds the leader of a range by asking its members, one after the other, to describe it.
//
// The presumed leader is asked first, and a leader that a member names is asked next. The router
// learns the descriptors and the leader from the answers. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_LEADER_FINDER_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_LEADER_FINDER_H_

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class LeaderFinder : public FrontPart {
 public:
  LeaderFinder(PartList* parts, const FrontOptions* options, api::Router* router,
               Dispatcher* dispatcher)
      : FrontPart(parts), options_(options), router_(router), dispatcher_(dispatcher) {}
  using Report = admin::v1::DescribeRangeResponse;

  // Returns the report of the serving leader, or else the first report of any member, or else the
  // last failure. With `briefly`, the report omits operations and decisions.
  Task<AnswerOr<Report>> Find(range::RangeDescriptor range, Instant deadline, bool briefly);

 private:
  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_LEADER_FINDER_H_
