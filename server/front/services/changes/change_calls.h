// Serves Subscribe and Watch of ChangeService.
//
// This class checks the requests and finds their collections. The work is done in
// server/front/changes. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_CHANGES_CHANGE_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_CHANGES_CHANGE_CALLS_H_

#include <cstdint>
#include <string>

#include "rasputin/change/v1/change.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/changes/subscriptions.h"
#include "server/front/changes/watches.h"
#include "server/front/history/positions.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/changes/named_subscribers.h"

namespace rasputin::server {

class ChangeCalls : public FrontPart {
 public:
  ChangeCalls(PartList* parts, const FrontOptions* options, StorePort* store,
              FrontCounters* counters, api::Router* router, Dispatcher* dispatcher,
              MetaClient* meta, CallTable* calls, ProtectedTimestamps* protections,
              RealTimeOrder* order, ClusterVersion* version, Positions* positions,
              NamedSubscribers* named);

  // The call's deadline limits only the time until the first response.
  Task<CallResult> Subscribe(OpenCall call, change::v1::SubscribeRequest request);
  Task<CallResult> Watch(OpenCall call, change::v1::WatchRequest request);

  void CountWaits(const ClockReading& now, WaitTally* tally) const override {
    subscriptions_.CountWaits(now, tally);
    watches_.CountWaits(tally);
  }

 private:
  struct WatchTarget {
    CollectionInterval interval;
    bool is_foreign = false;  // The client's position belongs to another history [T-41].
  };

  // These two are tasks of their own, so that a call does not keep their variables while it waits.
  // The first has the code kOk if the first response is on its way.
  Task<CallResult> BeginSubscription(CallId id, change::v1::SubscribeRequest request,
                                     Instant deadline);
  Task<RefusalOr<WatchTarget>> FindTarget(CallId id, change::v1::WatchRequest request,
                                          Instant deadline);
  // Finds a collection whose rows the caller may see.
  Task<RefusalOr<type::v1::Collection>> FindCollection(CallId id, std::string name,
                                                       Instant deadline);
  // Answers kOk if the interval may have given the position `after`.
  Task<RangeAnswer> CheckPosition(CollectionInterval interval, uint64_t after, Instant deadline);

  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  CallTable* const calls_;
  ProtectedTimestamps* const protections_;
  ClusterVersion* const version_;
  Positions* const positions_;
  NamedSubscribers* const named_;
  Subscriptions subscriptions_;
  Watches watches_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_CHANGES_CHANGE_CALLS_H_
