// Serves FollowRanges of DirectoryService, which streams the node's copy of the directory.
//
// Each subscriber costs only a position in shared pages. A slow subscriber is waited for, and
// starts again from a snapshot once the pages that it lacks are forgotten. The copy is kept up to
// date by server/front/directory/directory_follower.h. A subscriber who may not see all ranges gets
// pages of his own. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_DIRECTORY_DIRECTORY_FOLLOW_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_DIRECTORY_DIRECTORY_FOLLOW_CALLS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>

#include "absl/strings/cord.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/directory_copy.h"
#include "server/front/directory/directory_follower.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class DirectoryFollowCalls : public FrontPart {
 public:
  DirectoryFollowCalls(PartList* parts, api::Router* router, CallTable* calls,
                       DirectoryFollower* follower)
      : FrontPart(parts),
        router_(router),
        calls_(calls),
        follower_(follower),
        copy_(follower->copy()) {}

  // Only its client ends the stream.
  Task<CallResult> FollowRanges(OpenCall call, admin::v1::FollowRangesRequest request);

  // Wakes the streams if the copy has changed or the router knows a new name, and returns whether
  // it did. The router tells nobody of that, so the front end calls this after the tasks have run.
  bool Run();

 private:
  struct Stream {
    CallId call = 0;
    const Caller* caller = nullptr;
    // Ranges of these collections were hidden because their names were not known yet.
    std::set<uint64_t> unnamed;
  };

  // Returns the version of the snapshot.
  Task<uint64_t> SendSnapshot(Stream* stream);
  // Sends the changes after `version`, until the stream needs a new snapshot.
  Task<> SendChanges(Stream* stream, uint64_t version);
  Task<> SendPage(Stream* stream, absl::Cord page, Condition* pause_ended);
  Task<> EndPause();
  // Returns what the caller may see of a page, which may be nothing.
  absl::Cord CutPage(const absl::Cord& page, Stream* stream) const;
  // Forgets the stream's unnamed collections that have a name now. Returns true if the caller may
  // see one of them.
  bool TakeNewNames(Stream* stream) const;

  api::Router* const router_;
  CallTable* const calls_;
  DirectoryFollower* const follower_;
  DirectoryCopy* const copy_;
  size_t streams_ = 0;
  Condition news_{scheduler_};
  std::optional<uint64_t> offered_version_;  // The copy's version at the last news.
  uint64_t offered_names_ = 0;               // Router::collections_learnt at that time.
  size_t cut_bytes_ = 0;  // Counts the bytes of the pages that were cut since the last pause.
  // After a pause the changes come first, so that a crowd of newcomers holds up no older stream.
  Condition changes_go_on_{scheduler_};
  Condition snapshots_go_on_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_DIRECTORY_DIRECTORY_FOLLOW_CALLS_H_
