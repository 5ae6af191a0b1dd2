// Runs the streams of Put and Get at the pace of their clients, within one budget of memory.
//
// Requests are checked before they come here, except for the later messages of a Put. A target's
// deadline may be Instant::max(); each step has FrontOptions::call_duration_max at most. A stream
// must run as a task of its call. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_OBJECT_STREAMS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_OBJECT_STREAMS_H_

#include <cstdint>
#include <string>

#include "absl/strings/cord.h"
#include "rasputin/object/v1/object.pb.h"
#include "server/front/calls/items.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/objects/object_requests.h"
#include "server/front/services/objects/uploads.h"

namespace rasputin::server {

class ObjectStreams : public FrontPart {
 public:
  ObjectStreams(PartList* parts, const FrontOptions* options, FrontCounters* counters,
                api::Router* router, Dispatcher* dispatcher, ClusterVersion* version,
                CallTable* calls, Items* items, Uploads* uploads)
      : FrontPart(parts),
        options_(options),
        counters_(counters),
        router_(router),
        dispatcher_(dispatcher),
        version_(version),
        calls_(calls),
        items_(items),
        uploads_(uploads) {}

  // `first` is the first message without its `data`. The others come from `client`.
  Task<CallResult> Put(CallId id, ObjectTarget target, object::v1::PutRequest first,
                       absl::Cord data, CallCompletion* client);
  // Returns what the notes of downloads call the user of this call, or "" while the cluster version
  // allows no such notes.
  std::string ReaderOf(CallId id) const;
  // Sends the response that `opened` holds, and then the chunks that the request asks for.
  Task<CallResult> Get(CallId id, ObjectTarget target, object::v1::GetRequest request,
                       absl::Cord opened);

 private:
  class Stream;
  class PutStream;
  class GetStream;

  // Lets the user go on with this version at any node, also after the object has ended.
  Task<> NoteDownload(CallId id, ObjectTarget target, uint64_t version);
  // Aborts the upload of a stream that has ended.
  Task<> CleanUp(uint64_t collection, std::string name, uint64_t upload_id);

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  ClusterVersion* const version_;
  CallTable* const calls_;
  Items* const items_;
  Uploads* const uploads_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_OBJECT_STREAMS_H_
