// Serves FollowRanges of DirectoryService, which streams the node's copy of the directory.
//
// Each subscriber costs only a position in shared pages. A slow subscriber is waited for, and
// starts again from a snapshot once the pages that it lacks are forgotten. The copy is kept up to
// date by server/directory/directory_follower.h. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_CALLS_DIRECTORY_FOLLOW_CALLS_H_
#define RASPUTIN_SERVER_CALLS_DIRECTORY_FOLLOW_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "absl/strings/cord.h"
#include "server/calls/call_table.h"
#include "server/directory/directory_copy.h"
#include "server/directory/directory_follower.h"

namespace rasputin::server {

class DirectoryFollowCalls {
 public:
  DirectoryFollowCalls(CallTable* calls, DirectoryFollower* follower)
      : calls_(calls), follower_(follower), copy_(follower->copy()) {}

  void Start(CallId id, const absl::Cord& request);
  void Resume(CallId id);
  void Cancel(CallId id);

  // Sends new pages to all ready streams, and returns true if it sent any. Only Cancel ends a
  // stream.
  bool Run();
  bool HasWork() const;

 private:
  struct Stream {
    std::shared_ptr<const DirectoryCopy::Snapshot> snapshot;  // Null once it was sent whole.
    size_t next_page = 0;                                     // An index into the snapshot's pages.
    uint64_t version = 0;  // The last version sent. It is valid while `snapshot` is null.
    bool begun = false;
    bool ready = true;  // The client can take the next page.
  };

  bool SendPages(CallId id, Stream* stream);

  CallTable* const calls_;
  DirectoryFollower* const follower_;
  DirectoryCopy* const copy_;
  std::map<CallId, Stream> streams_;
  bool woken_ = false;            // A stream began or was resumed.
  uint64_t offered_version_ = 0;  // The copy's version that was offered to all streams.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_CALLS_DIRECTORY_FOLLOW_CALLS_H_
