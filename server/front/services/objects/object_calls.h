// Answers the calls of ObjectService, and has unused chunks collected.
//
// A step of an upload goes on if its client goes. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_OBJECT_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_OBJECT_CALLS_H_

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "rasputin/storage/v1/object.pb.h"
#include "server/front/calls/items.h"
#include "server/front/calls/upkeep.h"
#include "server/front/history/protected_timestamps.h"
#include "server/front/services/objects/chunk_collector.h"
#include "server/front/services/objects/object_requests.h"
#include "server/front/services/objects/object_streams.h"
#include "server/front/services/objects/uploads.h"

namespace rasputin::server {

class ObjectCalls : public FrontPart {
 public:
  ObjectCalls(PartList* parts, const FrontOptions* options, StorePort* store,
              FrontCounters* counters, api::Router* router, Dispatcher* dispatcher,
              ClusterVersion* version, CallTable* calls, Items* items, Upkeep* upkeep,
              const ProtectedTimestamps* protections);

  // If the client has set no deadline, these two last for as long as they get on.
  Task<CallResult> Put(OpenCall call);
  Task<CallResult> Get(OpenCall call);

  Task<CallResult> Stat(OpenCall call);
  Task<CallResult> List(OpenCall call);
  Task<CallResult> Delete(OpenCall call);
  Task<CallResult> BeginUpload(OpenCall call);
  Task<CallResult> PutPiece(OpenCall call);
  Task<CallResult> ProlongUpload(OpenCall call);
  Task<CallResult> Publish(OpenCall call);
  Task<CallResult> AbortUpload(OpenCall call);

 private:
  // Takes the request out of the call as ParseObjectRequest does, and finds its collection.
  template <typename Request>
  Task<RefusalOr<ObjectTarget>> Open(OpenCall* call, Request* request,
                                     AddsData adds = AddsData::kNo, absl::Cord* data = nullptr);
  template <typename Request>
  absl::Status TakeRequestId(CallId id, const Request& request, ObjectTarget* target) const;
  // Reads heads in the state that the request names. The refusal is that of an invalid request.
  template <typename Request>
  Task<RefusalOr<RangeAnswer>> Read(const Request* request, ObjectTarget target,
                                    storage::v1::ObjectQuery query);
  // Returns the result of a step of an upload whose response is empty.
  CallResult Confirm(const RangeAnswer& answer) const;

  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  Items* const items_;
  const ProtectedTimestamps* const protections_;
  Uploads uploads_;
  ObjectStreams streams_;
  ChunkCollector collector_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_OBJECT_CALLS_H_
