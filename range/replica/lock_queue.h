// Holds the requests that wait for locks at a range's leader, in the order of their arrival [T-14].
//
// The queue serves fairness and saves log entries; safety does not depend on it. A leader has one
// only while it is needed. "Waiting for locks" in range/README.md explains the
// order. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_LOCK_QUEUE_H_
#define RASPUTIN_RANGE_REPLICA_LOCK_QUEUE_H_

#include <cstdint>
#include <list>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "consensus/core/types.h"
#include "kv/locks/lock_table.h"
#include "kv/range_state/range_scope.h"
#include "kv/txn/txn_commands.h"
#include "range/replica/pending_request.h"
#include "range/replica/stale_locks.h"

namespace rasputin::range {

class LockQueue {
 public:
  // Beyond these limits a request is refused at once, and waits at the node that sent it.
  static constexpr size_t kRequestsOfRangeMax = 1024;
  static constexpr uint64_t kBytesOfStoreMax = 64 << 20;

  // Carries out a request that need not wait. Returns its place in the log if it was proposed. It
  // must not call the queue.
  using Proceed = absl::FunctionRef<std::optional<consensus::LogPosition>(PendingRequest)>;

  // The queues of a store share `totals`. Arguments passed by pointer must outlive the object.
  LockQueue(const kv::RangeScope* scope, StaleLocks* stale, WaitTotals* totals)
      : scope_(scope), stale_(stale), totals_(totals) {}
  ~LockQueue();

  // Lets a new write proceed or wait.
  void Submit(consensus::Instant now, PendingRequest write, Proceed proceed,
              std::vector<Answer>* answers);
  // Takes a request that kv has answered with kLocked, or an applied close that awaits locks.
  void Add(consensus::Instant now, PendingRequest pending, std::vector<Answer>* answers);

  // Notes that locks or bounds may have changed.
  void OnChange() { due_ = consensus::Instant::min(); }
  // Forgets the proposals that were applied, or that belong to another term than the present one.
  void OnProgress(consensus::Term term, consensus::Index applied);
  // Refuses the requests that have waited too long, and lets the free ones proceed. Those of
  // another generation count as free.
  void Run(consensus::Instant now, Generation generation, Proceed proceed,
           std::vector<Answer>* answers);
  void RefuseAll(const Response& refusal, std::vector<Answer>* answers);

  // Returns when Run has work.
  consensus::Instant due() const { return due_; }
  size_t size() const { return waiting_.size(); }
  bool idle() const { return waiting_.empty() && expected_.empty(); }

 private:
  struct Waiting {
    PendingRequest pending;
    kv::Claims claims;
    uint64_t bytes = 0;
    // The rank of the lock that it waits for, itself or through requests in front. 0 means none.
    uint64_t behind_rank = 0;
    std::optional<uint64_t> lowest_rank_awaited{};  // It is read from the body when needed.
  };

  using Place = std::list<Waiting>::const_iterator;

  // Returns whether a request at this place must wait, and reports the lock that it waits for.
  bool HoldsUp(consensus::Instant now, Waiting* request, Place place);
  // Returns whether a request that is held up must vote no instead of waiting [T-15].
  static bool GivesWay(Waiting* request);
  bool HoldsUpClose(consensus::Instant now, uint64_t version);
  // Returns the first request in front of `place` that these locks would block, or else `place`.
  Place FirstOvertaken(const std::vector<kv::Claim>& locks, Place place) const;
  // Returns kLocked, with the key or interval of the request that is held up.
  Response Refusal(const Waiting& request, consensus::Duration retry_after) const;
  void Release(Waiting request, Proceed proceed);
  void Insert(consensus::Instant now, Waiting request, std::vector<Answer>* answers);

  const kv::RangeScope* const scope_;
  StaleLocks* const stale_;
  WaitTotals* const totals_;

  std::list<Waiting> waiting_;
  // Released prepares will take these locks. Term and index stand in the place of the attempt.
  kv::LockTable expected_;
  consensus::Instant due_ = consensus::Instant::max();
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_LOCK_QUEUE_H_
