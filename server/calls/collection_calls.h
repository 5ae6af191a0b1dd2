// Serves CollectionService.
//
// A creation has three steps: register name and id in the meta range, split off the first range,
// and mark the collection as ready. Each step is idempotent, so an interrupted creation is finished
// by repeating the call. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_CALLS_COLLECTION_CALLS_H_
#define RASPUTIN_SERVER_CALLS_COLLECTION_CALLS_H_

#include "absl/strings/cord.h"
#include "server/calls/call_table.h"
#include "server/directory/meta_client.h"
#include "server/range_changes/collection_dropper.h"
#include "server/range_changes/range_splitter.h"
#include "server/routing/dispatcher.h"

namespace rasputin::server {

class CollectionCalls {
 public:
  CollectionCalls(CallTable* calls, MetaClient* meta, Dispatcher* dispatcher,
                  RangeSplitter* splitter, CollectionDropper* dropper, client::Router* router);

  void Create(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Get(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void List(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Update(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void Drop(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  using Collection = type::v1::Collection;

  // Splits off the first range of a registered collection, then calls MarkReady.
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
  void FinishUpdate(CallId id, const RangeAnswer& answer, const Collection& collection);

  CallTable* const calls_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  RangeSplitter* const splitter_;
  CollectionDropper* const dropper_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_CALLS_COLLECTION_CALLS_H_
