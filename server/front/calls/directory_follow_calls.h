// Serves FollowRanges of DirectoryService, which streams the node's copy of the directory.
//
// Each subscriber costs only a position in shared pages. A slow subscriber is waited for, and
// starts again from a snapshot once the pages that it lacks are forgotten. The copy is kept up to
// date by server/front/directory/directory_follower.h. A subscriber who may not see all ranges gets
// pages of his own. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_DIRECTORY_FOLLOW_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_DIRECTORY_FOLLOW_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>

#include "absl/strings/cord.h"
#include "client/route/router.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/directory_copy.h"
#include "server/front/directory/directory_follower.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class DirectoryFollowCalls {
 public:
  DirectoryFollowCalls(CallTable* calls, DirectoryFollower* follower, Dispatcher* dispatcher,
                       const client::Router* router)
      : calls_(calls),
        follower_(follower),
        copy_(follower->copy()),
        dispatcher_(dispatcher),
        router_(router) {}

  void Start(CallId id, const absl::Cord& request);
  void Resume(CallId id);
  void Cancel(CallId id);

  // Sends new pages to all ready streams, and returns true if it sent any. Only Cancel ends a
  // stream.
  bool Run(const ClockReading& now);
  bool HasWork() const;

 private:
  struct Stream {
    std::shared_ptr<const DirectoryCopy::Snapshot> snapshot;  // Null once it was sent whole.
    size_t next_page = 0;                                     // An index into the snapshot's pages.
    uint64_t version = 0;  // The last version sent. It is valid while `snapshot` is null.
    bool begun = false;
    bool ready = true;  // The client can take the next page.
    // Ranges of these collections were hidden because their names were not known yet.
    std::set<uint64_t> unnamed;
  };

  bool SendPages(CallId id, Stream* stream);
  // Returns what the caller may see of a page, which may be nothing.
  absl::Cord CutPage(const Caller* caller, const absl::Cord& page, Stream* stream);
  // Forgets the stream's unnamed collections that have a name now. Returns true if the caller may
  // see one of them.
  bool TakeNewNames(const Caller* caller, Stream* stream) const;

  CallTable* const calls_;
  DirectoryFollower* const follower_;
  DirectoryCopy* const copy_;
  Dispatcher* const dispatcher_;
  const client::Router* const router_;
  std::map<CallId, Stream> streams_;
  bool woken_ = false;            // A stream began or was resumed.
  uint64_t offered_version_ = 0;  // The copy's version that was offered to all streams.
  uint64_t offered_names_ = 0;    // Router::collections_learnt at that time.
  size_t cut_bytes_ = 0;  // Counts the bytes of the pages that were cut since the last pause.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_DIRECTORY_FOLLOW_CALLS_H_
