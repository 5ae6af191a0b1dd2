// Reads batches from the rows of a keyspace, for the watches that lie behind the feed's memory.
//
// Watches that want the same batch share its read, and only a few reads run at once. The class is
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_WATCH_ROW_BATCHES_H_
#define RASPUTIN_SERVER_FRONT_ETCD_WATCH_ROW_BATCHES_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "server/front/etcd/watch/watch_batch.h"
#include "server/front/etcd/watch/watch_context.h"

namespace rasputin::server {

class RowBatches {
 public:
  // Gives a watch its batch. With null, the watch is to ask again if it still wants one.
  using Deliver = std::function<void(uint64_t watch, std::shared_ptr<const WatchBatch> batch)>;

  RowBatches(const WatchContext& context, Deliver deliver)
      : context_(context), deliver_(std::move(deliver)) {}

  // Asks for a batch of the revisions from `from` to at most `until`. One delivery follows later.
  void Ask(const ClockReading& now, uint64_t watch, const WatchBatchKey& key,
           const storage::v1::KeyspaceInterval& keys, const WatchView& view, uint64_t from,
           uint64_t until);
  // Lets some of the watches ask again for which there was no room. So nothing is read for a
  // client that has meanwhile stopped taking responses.
  void Run();
  bool HasWork() const { return !queued_.empty() && HasRoom(); }

 private:
  struct Reading {
    storage::v1::KeyspaceRead read;
    WatchView view;
    std::shared_ptr<WatchBatch> batch;
    std::vector<uint64_t> watches;
  };

  bool HasRoom() const;
  void Send(const ClockReading& now, const WatchBatchKey& key);
  void OnAnswer(const ClockReading& now, const WatchBatchKey& key,
                const KeyspaceReply<storage::v1::KeyspaceAnswer>& reply);
  void Finish(const WatchBatchKey& key, bool has_batch);

  const WatchContext context_;
  const Deliver deliver_;
  std::map<WatchBatchKey, Reading> readings_;
  std::deque<uint64_t> queued_;
  CallbackGuard guard_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_WATCH_ROW_BATCHES_H_
