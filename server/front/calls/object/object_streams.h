// Runs the streams of Put and Get at the pace of their clients, within one budget of memory.
//
// Requests are checked before they come here, except for the later messages of a Put. A target's
// deadline may be Instant::max(); each step has FrontOptions::call_duration_max at most. The class
// finishes the calls, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_OBJECT_OBJECT_STREAMS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_OBJECT_OBJECT_STREAMS_H_

#include <map>
#include <memory>

#include "absl/strings/cord.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/storage/v1/object.pb.h"
#include "server/front/admission/front_counters.h"
#include "server/front/calls/items.h"
#include "server/front/calls/object/object_requests.h"
#include "server/front/calls/object/uploads.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class ObjectStreams {
 public:
  // All pointers must outlive the object, and `counters` also the dispatcher.
  ObjectStreams(Items* items, Uploads* uploads, ObjectCounters* counters)
      : items_(items), uploads_(uploads), counters_(counters) {}

  // `first` is the first message without its `data`. The others come from `client`.
  void Put(const ClockReading& now, CallId id, ObjectTarget target,
           const object::v1::PutRequest& first, absl::Cord data, CallCompletion* client);
  // Sends the response that `opened` holds, and then the pieces that the request asks for.
  void Get(const ClockReading& now, CallId id, ObjectTarget target,
           const object::v1::GetRequest& request, const absl::Cord& opened);
  // These ignore the ids of other calls.
  void Resume(const ClockReading& now, CallId id);
  void Cancel(CallId id);

 private:
  class Stream;
  class PutStream;
  class GetStream;

  // Has all open uploads prolonged after a period, and so on while there are streams.
  void KeepUploadsOpen(const ClockReading& now);

  Items* const items_;
  Uploads* const uploads_;
  ObjectCounters* const counters_;
  std::map<CallId, std::shared_ptr<Stream>> streams_;
  bool timer_set_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_OBJECT_OBJECT_STREAMS_H_
