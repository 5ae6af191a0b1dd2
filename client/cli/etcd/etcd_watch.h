// Yields every change of a running etcd in order, through one watch that it keeps open.
//
// A compaction cannot overtake a watch that keeps up. After a failure, the watch goes on at any
// member, and yields the events of an incomplete revision again. OUT_OF_RANGE says that changes are
// gone, so that the caller must begin anew. Other errors are those of etcd_source.h. Calls block,
// and the class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_ETCD_WATCH_H_
#define RASPUTIN_CLIENT_CLI_ETCD_ETCD_WATCH_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "absl/status/status.h"
#include "client/cli/etcd/etcd_link.h"
#include "client/cli/etcd/patience.h"
#include "etcd/rpc.pb.h"

namespace rasputin::client::etcd {

class EtcdWatch {
 public:
  // It may take the event's content. The event has the previous state of its key, unless etcd has
  // compacted that.
  using Take = std::function<absl::Status(mvccpb::Event*)>;

  EtcdWatch(EtcdLink* link, const Patience* patience, Take take);

  // Begins at etcd's present revision, and forgets any earlier place.
  absl::Status Begin();
  // Yields events until `reached` is at least this revision, which etcd must have. It ends
  // between two revisions.
  absl::Status Reach(int64_t revision);
  // Yields the events that come within this time.
  absl::Status Listen(std::chrono::milliseconds time);

  // All events up to this revision have been yielded, or came before Begin.
  int64_t reached() const { return reached_; }

 private:
  // Without a `wait`, a response is due, and its absence is a failure of the member.
  absl::Status TakeResponse(std::optional<std::chrono::milliseconds> wait);
  absl::Status Receive(std::optional<std::chrono::milliseconds> wait,
                       etcdserverpb::WatchResponse* response);
  absl::Status Open();

  EtcdLink* const link_;
  const Patience* const patience_;
  const Take take_;
  std::unique_ptr<EtcdStream> stream_;
  size_t connection_ = 0;  // The stream uses this connection.
  int64_t reached_ = 0;    // It is 0 until the first watch has been created.
  int64_t seen_ = 0;       // The last event had this revision. It is `reached_` or the next one.
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_ETCD_WATCH_H_
