// Admission control: queues the requests of clients before the store, and refuses overload.
//
// Every request passes through here at the store that executes it, whichever node received it.
// Internal requests (the meta range, splits, merges) skip the queue. fair_queue.h defines the order
// and the limits. A request that is refused, or that expires in the queue, is not executed. A read
// with a large answer counts as running until the network has taken the answer (answer_gauge.h).
//
// Apart from that timing the class is deterministic. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ADMISSION_ADMISSION_H_
#define RASPUTIN_SERVER_FRONT_ADMISSION_ADMISSION_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "server/front/admission/answer_gauge.h"
#include "server/front/admission/fair_queue.h"
#include "server/front/admission/front_counters.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

// A batch that a front end has made of single sets begins with these bytes, and counts as one
// request for each set. They encode an empty `collection`, which protobuf itself would leave out.
inline constexpr absl::string_view kCombinedSetsMark("\x0a\x00", 2);

class Admission {
 public:
  // `store` and `counters` must outlive this object. The store must not answer after it is
  // destroyed.
  Admission(const FairOptions& options, StorePort* store, FrontCounters* counters);
  ~Admission();
  Admission(const Admission&) = delete;
  Admission& operator=(const Admission&) = delete;

  // Works like StorePort::Submit, and returns an id for IsQueued. A refused request is answered
  // with kOverloaded and `retry_after`.
  uint64_t Submit(const ClockReading& now, range::Request request);
  // Returns true if the store has not received the request. After its deadline it never will.
  bool IsQueued(uint64_t id) const;
  void BeginTurn() { queue_.BeginTurn(); }
  // Submits the next requests to the store. Returns true if any left the queue.
  bool Run(const ClockReading& now);
  // Returns true if Run has something to do in this turn.
  bool HasWork() const { return queue_.Ready(); }
  // Returns when a waiting request may proceed without an event of the store, or Instant::max().
  consensus::Instant NextDeadline() const;
  // Returns true if requests wait only because the turn's budget is spent.
  bool WaitsForNextTurn() const { return queue_.WaitsForNextTurn(); }
  const FairQueue& queue() const { return queue_; }

 private:
  struct Entry;

  int64_t ScanCost(uint64_t collection) const;
  FairItem ItemOf(const range::Request& request) const;
  void OnDone(Entry* entry, range::Response response);
  // Gives the place of a request that waits in the store to others.
  void OnWaiting(Entry* entry);
  void Release(uint64_t id);
  void Refuse(Entry* entry, const FairRefusal& refusal);
  std::unique_ptr<Entry> Remove(uint64_t id);

  StorePort* const store_;
  FrontCounters* const counters_;
  FairQueue queue_;
  AnswerGauge answers_;
  consensus::Instant now_;  // The time of the last Submit or Run.
  uint64_t next_id_ = 1;
  // This map is never iterated.
  absl::flat_hash_map<uint64_t, std::unique_ptr<Entry>> entries_;
  std::vector<std::unique_ptr<Entry>> free_;  // Entries are reused to save allocations.
  std::vector<FairQueue::Evicted> evicted_;
  // The recent average cost of a scan page, by collection. This map is never iterated.
  absl::flat_hash_map<uint64_t, int64_t> scan_costs_;
};

// Returns a sentence that names the exceeded limit and the flag that sets it.
std::string DescribeRefusal(const FairRefusal& refusal, const FairItem& item, StoreId store);
// Returns whether the response has such a sentence, which tells it from a refusal for a full disk.
bool IsQueueRefusal(const range::Response& response);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ADMISSION_ADMISSION_H_
