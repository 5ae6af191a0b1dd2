// One call of Watch: its requests, its watches and the order of its responses.
//
// A response is made only when the client has taken the earlier ones. Requests are executed in
// their order, ahead of waiting events. The class does not end its call, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_STREAM_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_STREAM_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "etcd/rpc.pb.h"
#include "server/front/services/etcd/link/etcd_service.h"
#include "server/front/services/etcd/watch/keyspace_feed.h"
#include "server/front/services/etcd/watch/small_queue.h"

namespace rasputin::server {

class WatchStream : private WatchContext {
 public:
  // `wake` asks for a call of Run, and may be called after the stream is destroyed. The feed must
  // outlive the stream.
  WatchStream(OpenCall call, std::shared_ptr<const type::v1::Collection> collection,
              KeyspaceFeed* feed, std::function<void()> wake);
  WatchStream(const WatchStream&) = delete;
  WatchStream& operator=(const WatchStream&) = delete;
  ~WatchStream();

  // Reports that the client has taken a response, or sent a request, or both.
  void Resume();
  // Sends what can be sent, until `*steps` is used up. It wakes itself if work is left.
  void Run(int64_t* steps);
  // Removes watches until `*steps` is used up, and returns whether none is left. After this, the
  // stream no longer uses its call, and must not be run.
  bool Dismantle(int64_t* steps);
  // Fails the stream if its feed has failed, or if it lacks a leader that it needs.
  void Review(const ClockReading& now);
  // Returns whether Review may fail any stream of the feed.
  static bool NeedsReview(const ClockReading& now, KeyspaceFeed* feed);
  // Has the next runs tell the idle watches with `progress_notify` of their progress.
  void Notify() { notify_from_ = notify_from_.value_or(INT64_MIN); }
  bool has_notified_watches() const { return notified_watches_ != 0; }
  // Once this is set, the call is to end with it.
  const std::optional<CallResult>& failure() const { return failure_; }

 private:
  struct Watch : KeyspaceFeed::Watch {
    bool fragments = false;
    bool notifies = false;  // It wants to hear of progress while it is idle.
    bool is_idle = true;    // It has had no event since the last time for such a notice.
  };
  using Watches = std::map<int64_t, Watch>;

  // A response, or a part of one.
  struct Unsent {
    absl::Cord bytes;
    uint64_t announced_bytes = 0;  // It is set in the first of several parts.
  };
  // A revision that is sent piece by piece, ahead of all else.
  struct Pieces {
    int64_t id = 0;
    uint64_t bytes_left = 0;
  };

  // Returns false if the caller must first be judged again, or has lost a watched key [E-31].
  bool HasKeptPermissions();
  // These return false if they had nothing to do.
  bool SendPiece(int64_t* steps);
  bool EndWatchFarAhead();
  bool ExecuteRequest();
  bool SendNotices();
  bool SendEvents(int64_t* steps);
  bool SendProgress();

  void TakeRequests();
  void Create(const etcdserverpb::WatchCreateRequest& request);
  uint64_t Compacted() const;
  // Returns why the watch cannot be made, or an empty text.
  std::string CheckCreation(const etcdserverpb::WatchCreateRequest& request,
                            const storage::v1::KeyspaceInterval& keys) const;
  void End(Watches::iterator watch, uint64_t revision, uint64_t compacted, std::string reason);
  void SendBatch(int64_t id, const Watch& watch, const WatchBatch& batch);
  void BeginPieces(int64_t id, const Watch& watch, uint64_t bytes);
  // Sets `ceiling_` if all watches can soon stand at the feed's position.
  void PrepareProgress();
  void LiftCeiling();
  etcdserverpb::WatchResponse NewResponse(int64_t id, uint64_t revision) const;
  void Send(const etcdserverpb::WatchResponse& response, const absl::Cord& events = {});
  // Begins a response whose events, of `event_bytes`, follow as further parts.
  void Announce(const etcdserverpb::WatchResponse& response, uint64_t event_bytes);

  const CallId id_;
  CallCompletion* const completion_;
  const bool needs_leader_;
  const std::shared_ptr<const type::v1::Collection> collection_;
  KeyspaceFeed* const feed_;
  const std::function<void()> wake_;

  std::optional<absl::Cord> first_request_;
  bool may_have_input_ = true;
  bool input_ended_ = false;
  SmallQueue<etcdserverpb::WatchRequest> requests_;
  uint64_t ticket_ = 0;  // The requests wait for this answer of the probe.
  uint64_t shown_ = 0;   // The node had shown this revision when they came [E-9].

  Watches watches_;
  int64_t next_id_ = 0;
  SmallQueue<int64_t> ready_;    // It has all ready watches but the deferred ones, and stale ids.
  std::set<int64_t> far_ahead_;  // A leader has yet to confirm the revisions of these watches.
  uint64_t woken_at_advance_ = 0;

  // [E-12] Each requested progress must name at least its revision here.
  SmallQueue<uint64_t> progress_wanted_;
  int64_t last_loading_ = 0;  // This watch was the last one whose reading of rows put it off.
  // While this is set, no watch passes it, so that constant writes cannot put off the progress.
  std::optional<uint64_t> ceiling_;
  std::vector<int64_t> deferred_;  // These ready watches have reached the ceiling.
  uint64_t awaited_advance_ = 0;   // The progress waits until the feed has had this many advances.
  uint64_t notified_watches_ = 0;
  std::optional<int64_t> notify_from_;  // The watches from this id on still await their notices.

  SmallQueue<Unsent> unsent_;  // It keeps the fragments or parts of a response together.
  std::shared_ptr<const WatchBatch> unsent_batch_;  // It counts their memory until they are taken.
  std::optional<Pieces> pieces_;
  bool blocked_ = false;
  std::optional<CallResult> failure_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_WATCH_STREAM_H_
