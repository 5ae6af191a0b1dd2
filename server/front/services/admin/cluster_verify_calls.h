// Serves VerifyRange of ClusterService.
//
// The range's leader runs the comparison, and each call only asks it once. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_VERIFY_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_VERIFY_CALLS_H_

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class ClusterVerifyCalls : public FrontPart {
 public:
  ClusterVerifyCalls(PartList* parts, api::Router* router, Dispatcher* dispatcher, MetaClient* meta)
      : FrontPart(parts), router_(router), dispatcher_(dispatcher), meta_(meta) {}

  Task<CallResult> VerifyRange(OpenCall call, admin::v1::VerifyRangeRequest request);

 private:
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_CLUSTER_VERIFY_CALLS_H_
