// Appends single records to a stream in batches, and keeps their order within each partition.
//
// One request is under way at a time [L-16]. What gathers meanwhile forms the next one, so no
// record waits for company. A request is repeated through outages and overload until its deadline.
// After a failure nothing more is sent, so each partition has a beginning of its records, each of
// them once, and Unconfirmed has the rest. It owns one thread. If it is still open at the end of
// the program, it gets five seconds [L-28]. In the child of a fork, it fails at once [L-4].
// Thread-safe.

#ifndef RASPUTIN_CLIENT_LOG_PRODUCER_H_
#define RASPUTIN_CLIENT_LOG_PRODUCER_H_

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/log.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

class ExitFlush;
class ThreadGuard;

struct LogProducerOptions {
  std::string collection;
  std::string stream;
  type::v1::Durability durability = type::v1::DURABILITY_UNSPECIFIED;
  // Send waits while the unanswered records take this much memory.
  size_t memory_bytes = 16 << 20;
  // Open makes no call, Send takes no partition, and `spread` is implied.
  bool divide_at_node = false;
  // Records without a key are spread over the partitions, instead of staying in order in 0.
  bool spread = false;
  // Each batch is tried for this long. The default is five minutes, or the deadline of the Log if
  // the program has changed that.
  std::optional<std::chrono::milliseconds> deadline{};
};

class LogProducer {
 public:
  // Asks for the number of partitions. The producer shares the connections of `log`, and may
  // outlive it.
  static absl::StatusOr<std::unique_ptr<LogProducer>> Open(Log* log, LogProducerOptions options);
  // Sends what is left. A failure that neither Send nor Flush has returned is logged.
  ~LogProducer();
  LogProducer(const LogProducer&) = delete;
  LogProducer& operator=(const LogProducer&) = delete;

  // Queues a record for `partition`, or else for that of its key. The error is INVALID_ARGUMENT for
  // this record, or the failure of an earlier one. Each partition that the program names takes
  // requests of its own, so keys are faster where there are many.
  absl::Status Send(log::v1::Record record, std::optional<uint32_t> partition = std::nullopt);
  // Waits until all records that were queued before the call are answered. After a failure it
  // returns that; OutcomeIsUnknown (status.h) says whether more than appended() may be there.
  absl::Status Flush();
  // Waits as Flush does, but returns false if `until` comes first.
  bool Await(
      std::chrono::steady_clock::time_point until = std::chrono::steady_clock::time_point::max());
  // Returns whether Send or Flush has returned a failure.
  bool has_reported() const;
  // Returns how many records were answered.
  uint64_t appended() const;
  // After a failure, returns the queued records that are not known to be appended, in their order
  // within each partition. Without a failure it is empty.
  std::vector<log::v1::Record> Unconfirmed();

 private:
  struct Batch {
    log::v1::ProduceRequest request;
    uint32_t lane = 0;
    uint64_t number = 0;
    size_t content_bytes = 0;
  };

  LogProducer(Log* log, LogProducerOptions options, uint32_t partition_count);
  // Joins the first batches as far as they fit into one request, which takes no further record.
  Batch& CloseFirstBatch();
  void SendBatches();
  absl::Status SendBatch(Batch* batch);

  const std::unique_ptr<const ThreadGuard> guard_;
  Log log_;
  const LogProducerOptions options_;
  const uint32_t partition_count_;
  mutable std::mutex mutex_;
  std::condition_variable has_work_;
  std::condition_variable answered_;
  std::deque<Batch> batches_;  // The first one is under way, or has failed.
  // A lane is a partition that was named. From `partition_count_` on, it stands for several others,
  // which the node chooses by key. Each has the batch that takes its next record, or null. A named
  // partition keeps its lane, since its later records could otherwise join an earlier batch.
  std::map<uint32_t, Batch*> lanes_;
  uint64_t made_batches_ = 0;
  uint64_t answered_batches_ = 0;
  uint64_t appended_ = 0;
  size_t memory_bytes_ = 0;
  absl::Status failure_;
  bool closing_ = false;
  // The end of the program reads these three without the lock.
  std::atomic<uint64_t> unconfirmed_{0};
  std::atomic<bool> halted_{false};    // There is a failure.
  std::atomic<bool> reported_{false};  // A call has returned it.
  std::thread sender_;
  std::unique_ptr<ExitFlush> exit_flush_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_LOG_PRODUCER_H_
