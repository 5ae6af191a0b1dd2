// Reads batches from the rows of a keyspace, for the watches that lie behind the feed's memory.
//
// Watches that want the same batch share its read, and only a few reads run at once. The class is
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_ROW_BATCHES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_ROW_BATCHES_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "server/front/services/etcd/watch/watch_batch.h"
#include "server/front/services/etcd/watch/watch_context.h"
#include "server/front/tasks/task_group.h"

namespace rasputin::server {

class RowBatches : private WatchContext {
 public:
  // Gives a watch its batch. With null, the watch is to ask again if it still wants one.
  using Deliver = std::function<void(uint64_t watch, std::shared_ptr<const WatchBatch> batch)>;

  RowBatches(const WatchContext& context, Deliver deliver)
      : WatchContext(context), deliver_(std::move(deliver)) {}

  // Asks for a batch of the revisions from `from` to at most `until`, or for a piece of `from` (see
  // KeyOfBatch). One delivery follows later.
  void Ask(uint64_t watch, uint64_t interval, const storage::v1::KeyspaceInterval& keys,
           const WatchView& view, uint64_t from, uint64_t until, std::optional<uint64_t> piece);
  // Lets some of the watches ask again for which there was no room. So nothing is read for a
  // client that has meanwhile stopped taking responses.
  void Run();
  bool HasWork() const { return !queued_.empty() && HasRoom(); }

 private:
  bool HasRoom() const;
  Task<> ReadAndDeliver(WatchBatchKey key, storage::v1::KeyspaceRead read, WatchView view,
                        bool is_piece);
  // Returns false after a failure that passes with time.
  Task<bool> Fill(storage::v1::KeyspaceRead read, WatchView view, bool is_piece, WatchBatch* batch);

  const Deliver deliver_;
  // These reads are under way, and the watches wait for them.
  std::map<WatchBatchKey, std::vector<uint64_t>> readings_;
  std::deque<uint64_t> queued_;
  TaskGroup tasks_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_ROW_BATCHES_H_
