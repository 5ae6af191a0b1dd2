// Finds the attempts that this store's lock resolver should look after [T-13].
//
// It watches the ranges that the store leads while they have locks or outcome rows, whether or not
// anybody asks for their keys. Other ranges cost nothing. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_STALE_LOCKS_H_
#define RASPUTIN_RANGE_REPLICA_STALE_LOCKS_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/functional/function_ref.h"
#include "consensus/core/types.h"
#include "kv/engine/engine.h"
#include "kv/locks/lock_table.h"
#include "range/types/store_summary.h"

namespace rasputin::range {

class StaleLocks {
 public:
  // Returns the locks of a range, or null if it has none or the store does not lead it.
  using LocksOf = absl::FunctionRef<const kv::LockTable*(consensus::RangeId)>;

  // StoreOptions explains the durations. The engine must outlive the object.
  StaleLocks(consensus::Duration stale_if_awaited, consensus::Duration stale_after,
             const kv::Engine* engine)
      : stale_if_awaited_(stale_if_awaited), stale_after_(stale_after), engine_(engine) {}

  // Notes that the store leads a range with locks.
  void Watch(consensus::Instant now, consensus::RangeId range);
  // Notes that a lock of the attempt blocks a request.
  void OnAwaited(consensus::Instant now, consensus::RangeId range, const kv::AttemptId& attempt);

  // Returns one row for each stale attempt and range. `clock` is the version clock.
  std::vector<StaleLock> Take(consensus::Instant now, uint64_t clock, LocksOf locks_of);
  consensus::Instant due() const { return due_; }

 private:
  // Says when each attempt is reported next.
  using Schedule = std::map<kv::AttemptId, consensus::Instant>;

  // Makes the schedule list exactly the attempts of `locks`.
  void Update(consensus::Instant now, uint64_t clock, const kv::LockTable& locks,
              Schedule* schedule) const;

  const consensus::Duration stale_if_awaited_;
  const consensus::Duration stale_after_;
  const kv::Engine* const engine_;
  std::map<consensus::RangeId, Schedule> ranges_;
  consensus::Instant due_ = consensus::Instant::max();
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_STALE_LOCKS_H_
