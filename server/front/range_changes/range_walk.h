// Brings one command to every range of a collection, however stale the routes are.
//
// A request executes only at the generation that it names, which fixes the range's bounds. So no
// key is missed, if splits and merges keep the command's effect. The command reaches ranges that
// are lost or fenced. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_WALK_H_
#define RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_WALK_H_

#include <cstdint>
#include <string>
#include <vector>

#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class RangeWalk {
 public:
  // Each walk of this object ends by `deadline`.
  RangeWalk(api::Router* router, Scheduler* scheduler, Dispatcher* dispatcher, MetaClient* meta,
            Instant deadline)
      : router_(router),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        meta_(meta),
        deadline_(deadline) {}

  // The command must be repeatable. Returns the bodies of the answers, or else the first failure.
  Task<AnswerOr<std::vector<std::string>>> Send(uint64_t collection, kv::Operation operation,
                                                std::string body) const;
  // Returns the ranges as they are after the command, in key order.
  Task<AnswerOr<std::vector<range::RangeDescriptor>>> Fence(uint64_t collection,
                                                            storage::v1::FenceRange command) const;

 private:
  // Sends the call to the ranges from its first key up to `end`.
  Task<> Cover(RangeCall call, std::string end, AnswerOr<std::vector<std::string>>* answers) const;

  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  const Instant deadline_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_WALK_H_
