// Writes or removes many keys: batches, several of them under way, each key in the order given.
//
// What was not executed, or may not have been, is sent again for as long as others get through.
// That is safe for operations whose repetition changes nothing (set, delete), and for no others.
// Memory is bounded by the options. One thread adds; threads of the writer's own send.

#ifndef RASPUTIN_CLIENT_BULK_WRITER_H_
#define RASPUTIN_CLIENT_BULK_WRITER_H_

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <unordered_set>
#include <vector>

#include "absl/status/status.h"
#include "client/client.h"

namespace rasputin::client {

class ExitFlush;
class ThreadGuard;

struct BulkOptions {
  std::string collection;
  // Of a batch. All that are under way together have no more operations than a server remembers of
  // one client (internal/session.h).
  size_t operations_max = 128;
  // Of a batch of more than one operation.
  size_t bytes_max = 512 << 10;
  size_t under_way_max = 8;  // Batches, and threads.
  // After so long without any operation done it ends.
  std::chrono::milliseconds patience = std::chrono::seconds(60);
  // Asks for DURABILITY_QUORUM, even in an async collection.
  bool waits_for_quorum = false;
};

class BulkWriter {
 public:
  // An operation that breaks a rule and was left out.
  struct Refusal {
    uint64_t tag = 0;
    absl::Status status;
  };

  // The client must outlive the writer.
  BulkWriter(Client* client, const BulkOptions& options);
  // Waits for what is under way, as the end of the program does for five seconds. Only Finish sends
  // the last batch. Both log how many operations are left, unless a call has returned an error.
  ~BulkWriter();
  BulkWriter(const BulkWriter&) = delete;
  BulkWriter& operator=(const BulkWriter&) = delete;

  // A set or a delete. `tag` names it in a refusal. Waits while enough is under way. An error is
  // final: nothing more is sent, and any part of what was added may have been executed.
  // A set may expire, but one with a client lease is refused, as in any batch.
  absl::Status Add(kv::v1::BatchOperation operation, uint64_t tag);
  // Sends the rest and waits for it. Errors: as Add.
  absl::Status Finish();

  // Those since the last call.
  std::vector<Refusal> TakeRefusals();
  // Operations whose result has come.
  uint64_t done() const;
  // Those of them that removed a key which was there.
  uint64_t removed() const;

 private:
  struct Batch {
    std::vector<kv::v1::BatchOperation> operations;
    std::vector<uint64_t> tags;
    size_t bytes = 0;
  };

  absl::Status Send();
  bool MayBegin(const Batch& batch) const;  // Under `mutex_`.
  void Work();
  void Write(Batch batch);
  // Takes the results away and leaves what is to be sent again; why, or OK if nothing is left.
  // `whole`: the batch is to be sent again as it is, since some outcome is unknown.
  absl::Status TakeResults(const kv::v1::BatchResponse& response, bool whole, Batch* batch);
  void Divide(Batch batch, const absl::Status& status);
  // After this many failures of a batch that was begun then. False: it is over.
  bool WaitAfter(const absl::Status& status, std::chrono::steady_clock::time_point begun,
                 uint32_t failures);

  const std::unique_ptr<const ThreadGuard> guard_;
  Client* const client_;
  const BulkOptions options_;
  Batch filling_;
  std::map<std::string, size_t> places_;  // Of keys in `filling_`.

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Batch> queue_;
  std::unordered_set<size_t> keys_under_way_;  // Hashes: one too many costs a wait.
  std::atomic<size_t> under_way_{0};           // Batches, those in the queue included.
  bool ending_ = false;
  absl::Status broken_;
  std::vector<Refusal> refusals_;
  uint64_t done_ = 0;
  uint64_t removed_ = 0;
  std::chrono::steady_clock::time_point last_done_;
  std::atomic<uint64_t> unconfirmed_{0};  // These operations are neither done nor refused.
  std::atomic<bool> reported_{false};     // A call has returned `broken_`.
  std::vector<std::thread> threads_;
  std::unique_ptr<ExitFlush> exit_flush_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_BULK_WRITER_H_
