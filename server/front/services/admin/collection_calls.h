// Serves CollectionService.
//
// A creation has three steps: register name and id in the meta range, found the first range,
// and mark the collection as ready. Each step is idempotent, so an interrupted creation is finished
// by repeating the call, or by the meta range's leader (server/front/autopilot/collection_watch.h).
// A creation, an update and a drop go on if their call is cancelled. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_COLLECTION_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_COLLECTION_CALLS_H_

#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/backup/v1/backup.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/history/protected_timestamps.h"
#include "server/front/history/real_time_order.h"
#include "server/front/history/retention_keeper.h"
#include "server/front/range_changes/collection_dropper.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/admin/collection_founder.h"

namespace rasputin::server {

class CollectionCalls : public FrontPart {
 public:
  CollectionCalls(PartList* parts, const FrontOptions* options, api::Router* router,
                  Dispatcher* dispatcher, MetaClient* meta, CallTable* calls,
                  CollectionFounder* founder, CollectionDropper* dropper,
                  RetentionKeeper* retention, ProtectedTimestamps* protections,
                  RealTimeOrder* order)
      : FrontPart(parts),
        options_(options),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        calls_(calls),
        founder_(founder),
        dropper_(dropper),
        retention_(retention),
        protections_(protections),
        order_(order) {}

  Task<CallResult> CreateCollection(OpenCall call, admin::v1::CreateCollectionRequest request);
  Task<CallResult> GetCollection(OpenCall call, admin::v1::GetCollectionRequest request);
  Task<CallResult> ListCollections(OpenCall call, admin::v1::ListCollectionsRequest request);
  Task<CallResult> UpdateCollection(OpenCall call, admin::v1::UpdateCollectionRequest request);
  Task<CallResult> DropCollection(OpenCall call, admin::v1::DropCollectionRequest request);

  Task<CallResult> CreateClosed(OpenCall call, backup::v1::CreateClosedCollectionRequest request);

  // Takes the remaining steps of a creation, if it still has any.
  Task<CallResult> ResumeCreation(uint64_t collection_id, Instant deadline);

 private:
  using Collection = type::v1::Collection;

  // These three do the work of their calls. A collection without a token is created open.
  Task<CallResult> Create(backup::v1::CreateClosedCollectionRequest request, Instant deadline);
  Task<CallResult> Update(admin::v1::UpdateCollectionRequest request, Instant deadline);
  Task<CallResult> Drop(admin::v1::DropCollectionRequest request, Instant deadline);

  // Returns the collection that has the name afterwards, which may be another one, or have id 0.
  Task<AnswerOr<Collection>> Register(backup::v1::CreateClosedCollectionRequest request,
                                      Instant deadline);
  // Founds the first range of a registered collection, sets its retention, and marks it as ready.
  Task<CallResult> MakeReady(Collection collection, Instant deadline);
  // [T-92] Keeps clients from the predecessors of a closed collection, and from its port.
  Task<RangeAnswer> ShutOut(Collection collection, Instant deadline);
  // [T-91] Holds the collection's history first, if a running backup covers it.
  Task<AnswerOr<storage::v1::MetaResult>> MarkReady(Collection collection, Instant deadline);
  CallResult AnswerCreated(const Collection& collection);
  // Returns the updated collection. With a basis, it merges again whenever another update has come
  // between `present` and its command.
  Task<AnswerOr<Collection>> StoreOptions(admin::v1::UpdateCollectionRequest request,
                                          Collection present, Instant deadline);
  // Passes the new options of a ready collection on to the ranges and stores that need them.
  Task<RangeAnswer> Spread(type::v1::CollectionOptions before, Collection after, Instant deadline);

  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  CallTable* const calls_;
  CollectionFounder* const founder_;
  CollectionDropper* const dropper_;
  RetentionKeeper* const retention_;
  ProtectedTimestamps* const protections_;
  RealTimeOrder* const order_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ADMIN_COLLECTION_CALLS_H_
