// Waits for the first events of some keys, as a client of the watch service within the node.
//
// The watch has all rights, so its owner must have read the keys with the caller's. Destroying the
// object ends the watch. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_LOCKS_EVENT_WAIT_H_
#define RASPUTIN_SERVER_FRONT_ETCD_LOCKS_EVENT_WAIT_H_

#include "etcd/rpc.pb.h"
#include "server/front/etcd/link/etcd_service.h"
#include "server/front/etcd/link/keyspaces.h"
#include "server/front/etcd/watch/watch_service.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

class EventWait final : private FrontContext, private CallCompletion {
 public:
  // A message without events means that the revisions were compacted.
  using Reply = KeyspaceReply<etcdserverpb::WatchResponse>;

  // The watch has the keyspace and the `needs_leader` of the call `outer`.
  EventWait(WatchService* watches, const KeyspaceCall& outer,
            const etcdserverpb::WatchCreateRequest& watch);
  EventWait(const EventWait&) = delete;
  EventWait& operator=(const EventWait&) = delete;
  ~EventWait() { calls_->Cancel(id_); }

  Task<Reply> Get() const { return reply_.Get(); }

 private:
  bool Page(absl::Cord response) override;
  void Done(CallResult result) override;

  const CallId id_;
  const Promise<Reply> reply_{scheduler_};
  bool has_reply_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_LOCKS_EVENT_WAIT_H_
