// Waits for the first events of some keys, as a client of the watch service within the node.
//
// The watches have all permissions, so their owner must judge the caller's. Destroying the object
// ends them. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LOCKS_EVENT_WAIT_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LOCKS_EVENT_WAIT_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "etcd/rpc.pb.h"
#include "server/front/services/etcd/link/etcd_service.h"
#include "server/front/services/etcd/link/keyspaces.h"
#include "server/front/services/etcd/watch/watch_service.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

class EventWait final : private CallCompletion {
 public:
  // A message without events means that the revisions were compacted.
  using Reply = KeyspaceReply<etcdserverpb::WatchResponse>;

  // The watches, of which there must be one at least, have the keyspace and the `needs_leader` of
  // the call `outer`.
  EventWait(Scheduler* scheduler, CallTable* calls, WatchService* watches,
            const KeyspaceCall& outer, const std::vector<etcdserverpb::WatchCreateRequest>& wanted);
  EventWait(const EventWait&) = delete;
  EventWait& operator=(const EventWait&) = delete;
  ~EventWait() { calls_->Cancel(id_); }

  // Await the result at once. It is null if the deadline came first.
  Promise<Reply>::Peeker Peek(Instant deadline) const { return reply_.Peek(deadline); }

 private:
  bool Page(absl::Cord response) override;
  void AnnounceResponse(uint64_t bytes) override { announced_bytes_ = bytes; }
  CallInput TakeInput() override { return {std::exchange(later_requests_, {}), true}; }
  void Done(CallResult result) override;

  Scheduler* const scheduler_;
  CallTable* const calls_;
  const CallId id_;
  const Promise<Reply> reply_{scheduler_};
  bool has_reply_ = false;
  std::vector<absl::Cord> later_requests_;
  uint64_t announced_bytes_ = 0;  // A response of this size is coming in parts.
  absl::Cord parts_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LOCKS_EVENT_WAIT_H_
