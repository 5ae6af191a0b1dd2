// Keeps a flood of calls at their own node, and lets them go as fast as their range answers [C-65].
//
// A queue holds the calls of one operation for one range, the oldest first, and exists only while
// it has any. It is clocked by answers, as TCP is by acknowledgements: each answer lets the next
// call go, and a refusal none. The class sets no timers and ends no calls. It is deterministic and
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_OVERLOAD_QUEUES_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_OVERLOAD_QUEUES_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "kv/format/operation.h"
#include "range/types/request.h"
#include "server/front/routing/pending_calls.h"
#include "server/front/routing/range_call.h"

namespace rasputin::server {

class OverloadQueues {
 public:
  // A queue lets a call go after this time without an answer, in case none is under way.
  static constexpr Duration kProbePeriod = std::chrono::milliseconds(50);
  // For this long after a refusal, only every kAnswersPerGrowth-th answer lets a second call go.
  static constexpr Duration kCautionTime = std::chrono::seconds(1);
  static constexpr uint32_t kAnswersPerGrowth = 16;

  // Returns whether the next attempt of such a call may have to wait in a queue.
  static bool Concerns(const PendingCall& pending);
  // Returns when the call must stop waiting, so that an attempt would still have time.
  static Instant EndOfWait(const PendingCall& pending);

  bool empty() const { return queues_.empty(); }
  // Returns the latest refusal of the queue that the call would join, or null if there is none.
  const range::Response* RefusalFor(const RangeCall& call) const;

  // The call must have a refusal as its last failure, and must live until it has left the queue.
  void Add(Instant now, PendingCall* pending);
  void Remove(PendingCall* pending);
  // The range has refused an attempt because its queue is full.
  void OnRefusal(Instant now, const RangeCall& call, const range::Response& refusal);
  // These two return the calls that have left their queues, and may now be sent.
  std::vector<PendingCall*> OnAnswer(Instant now, const RangeCall& call);
  std::vector<PendingCall*> TakeProbes(Instant now);
  // Returns when TakeProbes should be called, or Instant::max().
  Instant NextDeadline() const { return queues_.empty() ? Instant::max() : probes_at_; }

 private:
  struct Queue {
    std::map<std::pair<Instant, uint64_t>, PendingCall*> waiting;  // By beginning and id.
    range::Response refusal;
    Instant refused_at;
    Instant moved_at;
    uint32_t answers = 0;
  };
  using Queues = std::map<std::pair<uint64_t, kv::Operation>, Queue>;

  static Queues::key_type KeyOf(const RangeCall& call) {
    return {call.range.value(), call.operation};
  }
  // Erases the queue if that empties it.
  void Release(Instant now, Queues::iterator queue, size_t count, std::vector<PendingCall*>* calls);

  Queues queues_;
  Instant probes_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_OVERLOAD_QUEUES_H_
