// Serves CollectionService.
//
// A creation has three steps: register name and id in the meta range, found the first range,
// and mark the collection as ready. Each step is idempotent, so an interrupted creation is finished
// by repeating the call. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_COLLECTION_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_COLLECTION_CALLS_H_

#include "absl/strings/cord.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/collection_founder.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/history/real_time_order.h"
#include "server/front/history/retention_keeper.h"
#include "server/front/range_changes/collection_dropper.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class CollectionCalls {
 public:
  CollectionCalls(CallTable* calls, MetaClient* meta, Dispatcher* dispatcher,
                  CollectionFounder* founder, CollectionDropper* dropper, client::Router* router,
                  ClusterVersion* cluster_version, RetentionKeeper* retention,
                  RealTimeOrder* order);

  void Create(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Get(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void List(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Update(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Drop(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  using Collection = type::v1::Collection;

  // Refuses the call if the type or the options need an upgrade. Else calls `then`.
  void RequireVersion(const ClockReading& now, CallId id, type::v1::CollectionType type,
                      const type::v1::CollectionOptions& options, Instant deadline,
                      Dispatcher::Timer then);
  void Register(const ClockReading& now, CallId id, const Collection& collection, Instant deadline);
  // Founds the first range of a registered collection, sets its retention, and calls MarkReady.
  void CreateRange(const ClockReading& now, CallId id, const Collection& collection,
                   Instant deadline);
  void MarkReady(const ClockReading& now, CallId id, const Collection& collection,
                 Instant deadline);
  // Empties the new range of a collection that was dropped during its creation. Nobody else would.
  void DropRange(const ClockReading& now, CallId id, const Collection& collection, Instant deadline,
                 RangeAnswer refused);
  void OnRegistered(const ClockReading& now, CallId id, const Collection& wanted,
                    const Collection& registered, Instant deadline);
  // Lists what the caller's sight shows. Other collections do not count against the limit.
  void ListVisible(const ClockReading& now, CallId id, Instant deadline);
  void FinishCreate(CallId id, const Collection& collection);
  // These are the steps of an update, in order.
  void StoreOptions(const ClockReading& now, CallId id, const Collection& before,
                    const type::v1::CollectionOptions& options, Instant deadline);
  void ApplyRetention(const ClockReading& now, CallId id, const Collection& before,
                      const Collection& after, Instant deadline);
  void AnnounceOrder(const ClockReading& now, CallId id, const Collection& before,
                     const Collection& after, Instant deadline);
  void FinishUpdate(CallId id, const Collection& collection);

  CallTable* const calls_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  CollectionFounder* const founder_;
  CollectionDropper* const dropper_;
  client::Router* const router_;
  ClusterVersion* const cluster_version_;
  RetentionKeeper* const retention_;
  RealTimeOrder* const order_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_COLLECTION_CALLS_H_
