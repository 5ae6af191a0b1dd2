// Serves VerifyRange of ClusterService.
//
// The range's leader runs the comparison, and each call only asks it once. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_VERIFY_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_VERIFY_CALLS_H_

#include "absl/strings/cord.h"
#include "client/route/router.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class ClusterVerifyCalls {
 public:
  ClusterVerifyCalls(CallTable* calls, MetaClient* meta, ClusterVersion* version,
                     Dispatcher* dispatcher, const client::Router* router)
      : calls_(calls), meta_(meta), version_(version), dispatcher_(dispatcher), router_(router) {}

  void VerifyRange(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  void AskLeader(const ClockReading& now, CallId id, const admin::v1::VerifyRangeRequest& request,
                 const range::RangeDescriptor& range, Instant deadline);
  // Ends the call if the answer is a failure, and returns whether it was.
  bool Failed(CallId id, const RangeAnswer& answer);

  CallTable* const calls_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  Dispatcher* const dispatcher_;
  const client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CLUSTER_VERIFY_CALLS_H_
