// Brings reads, searches and trims to the ranges of a partition.
//
// It serves both the calls of clients and retention. Each callback is called exactly once, and
// never before the function returns. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_RANGES_H_
#define RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_RANGES_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/strings/cord.h"
#include "rasputin/storage/v1/log.pb.h"
#include "server/front/calls/items.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

struct LogPartition {
  uint64_t collection = 0;
  std::string key;  // See kv::LogPartitionKey.
};

struct LogAnswer {
  bool ok() const { return range.response.outcome == range::Outcome::kOk; }

  RangeAnswer range;
  storage::v1::LogResult result;
  absl::Cord response;  // This takes the place of the result's field of the same name.
};

// Returns OUT_OF_RANGE for an offset that lies outside the bounds of `head`.
CallResult RefuseOffset(uint64_t offset, const storage::v1::LogHead& head);

class LogRanges {
 public:
  using Done = std::function<void(const ClockReading& now, LogAnswer answer)>;

  // `items` must outlive the object.
  explicit LogRanges(Items* items) : items_(items) {}

  // Sends a read to the range that its kind and keys name. A search goes on until it has `found`.
  void Read(const ClockReading& now, uint64_t collection, storage::v1::LogRead read,
            Instant deadline, Done done);
  void ReadHead(const ClockReading& now, const LogPartition& partition, Instant deadline,
                Done done);
  // [C-12] These are the two steps of a trim. Both answer with the head. Remove takes the head of
  // an earlier answer, and deletes the rows below its oldest offset.
  void MoveOldest(const ClockReading& now, const LogPartition& partition,
                  const storage::v1::LogPoint& oldest, Instant deadline, Done done);
  void Remove(const ClockReading& now, const LogPartition& partition,
              const storage::v1::LogHead& head, Done done);

  // Returns a read of the records from `low` to `high`.
  static storage::v1::LogRead NewRead(storage::v1::LogRead::Kind kind,
                                      const LogPartition& partition, uint64_t low = 0,
                                      uint64_t high = 0);
  // Returns the deadline of one request within a task that may take longer.
  Instant StepDeadline(const ClockReading& now, Instant deadline) const;

 private:
  void Send(const ClockReading& now, RangeCall call, Done done);

  Items* const items_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_LOG_LOG_RANGES_H_
