// Keeps the requests of one replica that wait for locks [T-14], in a LockQueue that exists only
// while somebody waits.
//
// It also lets a drop of the range get ahead of new prepares. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_LOCK_WAITS_H_
#define RASPUTIN_RANGE_REPLICA_LOCK_WAITS_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "range/replica/lock_queue.h"
#include "range/replica/pending_request.h"
#include "range/replica/replica_state.h"
#include "range/types/request.h"

namespace rasputin::range {

class LockWaits {
 public:
  // `state` must outlive the object.
  explicit LockWaits(const ReplicaState* state) : state_(state) {}

  // Returns until when a request that arrives now may wait for locks.
  consensus::Instant DeadlineOf(const ClockReading& now, const Request& request) const;
  // Returns whether a leader must give its writes to Submit instead of proposing them.
  bool MindsLocks(const ClockReading& now) const {
    return state_->scope().locks != nullptr || queue_ != nullptr || now.boot < drop_waits_until_;
  }
  // Lets a new write proceed or wait.
  void Submit(const ClockReading& now, Request request, LockQueue::Proceed proceed,
              std::vector<Answer>* answers);
  // Takes a request that has met a lock.
  void Add(consensus::Instant now, PendingRequest pending, std::vector<Answer>* answers);
  // Returns true if the applied proposal must wait for locks, and is answered later.
  bool WaitAfterApplying(const Proposal& proposal, const kv::Command& command,
                         const kv::Outcome& outcome, std::vector<Answer>* answers);
  void OnApplied(kv::Operation operation);
  // Goes on with the requests that need not wait any longer, and has the locks watched.
  void Tend(const ClockReading& now, LockQueue::Proceed proceed, std::vector<Answer>* answers);
  void RefuseAll(const Response& refusal, std::vector<Answer>* answers);

  // Returns when Tend has work, or Instant::max().
  consensus::Instant due() const {
    return queue_ == nullptr ? consensus::Instant::max() : queue_->due();
  }
  uint64_t size() const { return queue_ == nullptr ? 0 : queue_->size(); }

 private:
  LockQueue& EnsureQueue();

  const ReplicaState* const state_;
  std::unique_ptr<LockQueue> queue_;
  consensus::Instant drop_waits_until_;  // Until then, no prepare may get ahead of a drop.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_LOCK_WAITS_H_
