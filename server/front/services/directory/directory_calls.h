// Serves LookupRange and ListRanges of DirectoryService.
//
// A lookup is answered from the route cache if possible. A listing always reads the meta range.
// FollowRanges is in directory_follow_calls.h. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_DIRECTORY_DIRECTORY_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_DIRECTORY_DIRECTORY_CALLS_H_

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_part.h"
#include "server/front/routing/leader_finder.h"

namespace rasputin::server {

class DirectoryCalls : public FrontPart {
 public:
  DirectoryCalls(PartList* parts, const FrontOptions* options, StorePort* store,
                 api::Router* router, MetaClient* meta, CallTable* calls, LeaderFinder* leaders)
      : FrontPart(parts),
        options_(options),
        store_(store),
        router_(router),
        meta_(meta),
        calls_(calls),
        leaders_(leaders) {}

  Task<CallResult> LookupRange(OpenCall call, admin::v1::LookupRangeRequest request);
  Task<CallResult> ListRanges(OpenCall call, admin::v1::ListRangesRequest request);

 private:
  // Asks the members of the range who leads it, and enters that into the route.
  Task<> FindLeader(admin::v1::RangeRoute* route, Instant deadline);

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  MetaClient* const meta_;
  CallTable* const calls_;
  LeaderFinder* const leaders_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_DIRECTORY_DIRECTORY_CALLS_H_
