// Finds the leader of a range by asking its members, one after the other, to describe it.
//
// The presumed leader is asked first, and a leader that a member names is asked next. The router
// learns the descriptors and the leader from the answers. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_LEADER_FINDER_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_LEADER_FINDER_H_

#include <functional>
#include <memory>

#include "client/route/router.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

class LeaderFinder {
 public:
  LeaderFinder(const FrontOptions& options, Dispatcher* dispatcher, client::Router* router);

  // Receives the report of the serving leader, or else the first report of any member. If no member
  // gave one, `answer` holds the last failure.
  using Reported = std::function<void(const ClockReading& now, RangeAnswer answer,
                                      admin::v1::DescribeRangeResponse report)>;
  // With `briefly`, the report omits operations and decisions.
  void Find(const ClockReading& now, const range::RangeDescriptor& range, Instant deadline,
            bool briefly, Reported done);

 private:
  struct Search;

  void AskNext(const ClockReading& now, std::shared_ptr<Search> search);

  const Duration attempt_wait_;
  Dispatcher* const dispatcher_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_LEADER_FINDER_H_
