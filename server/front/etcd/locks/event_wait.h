// Waits for the first events of some keys, as a client of the watch service within the node.
//
// The watch has all rights, so its owner must have read the keys with the caller's. Destroying the
// object ends the watch. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_LOCKS_EVENT_WAIT_H_
#define RASPUTIN_SERVER_FRONT_ETCD_LOCKS_EVENT_WAIT_H_

#include <functional>
#include <optional>

#include "etcd/rpc.pb.h"
#include "server/front/etcd/link/keyspaces.h"
#include "server/front/etcd/watch/watch_service.h"

namespace rasputin::server {

class EventWait final : private CallCompletion {
 public:
  // `wake` is called once, when there is a result. It must only take notes.
  EventWait(const ClockReading& now, CallTable* calls, WatchService* watches,
            const type::v1::Collection& keyspace, const etcdserverpb::WatchCreateRequest& watch,
            bool needs_leader, std::function<void()> wake);
  EventWait(const EventWait&) = delete;
  EventWait& operator=(const EventWait&) = delete;
  ~EventWait();

  // A message without events means that the revisions were compacted.
  const std::optional<KeyspaceReply<etcdserverpb::WatchResponse>>& result() const {
    return result_;
  }

 private:
  bool Page(absl::Cord response) override;
  void Done(CallResult result) override;

  CallTable* const calls_;
  WatchService* const watches_;
  const CallId id_;
  const std::function<void()> wake_;
  std::optional<KeyspaceReply<etcdserverpb::WatchResponse>> result_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_LOCKS_EVENT_WAIT_H_
