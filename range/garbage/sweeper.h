// Deletes old history and expired rows from the ranges that this store leads [T-7].
//
// It closes a range when enough garbage is due, because the horizon of an idle range stands still.
// It then proposes what a kv::GarbagePass finds. A sweep that is refused or interrupted is given
// up, and whoever leads then resumes it. A job reads each slice, one at a time. The class is
// not thread-safe.

#ifndef RASPUTIN_RANGE_GARBAGE_SWEEPER_H_
#define RASPUTIN_RANGE_GARBAGE_SWEEPER_H_

#include <cstdint>
#include <deque>
#include <list>
#include <optional>
#include <set>

#include "absl/strings/cord.h"
#include "kv/engine/engine.h"
#include "kv/history/garbage_pass.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/turn/request_intake.h"
#include "range/types/request.h"

namespace rasputin::range {

class Sweeper {
 public:
  Sweeper(const StoreOptions* options, const kv::Engine* engine, ReplicaTable* replicas,
          RequestIntake* intake, const ClockReading& now);

  // Call it in each turn, unless the engine lags behind the replicas.
  void Run(const ClockReading& now);
  // Only sweeps have a deadline. Looking for garbage uses turns that happen anyway, twice a second.
  consensus::Instant NextDeadline() const;
  uint64_t rows_swept() const { return rows_swept_; }

 private:
  struct Sweep final : Completion {
    void Done(Response response) override {
      waits = false;
      failed = response.outcome != Outcome::kOk;
    }

    RangeId range;
    Generation generation;
    kv::GarbagePass pass;
    bool waits = false;  // A command or a job is under way, and points to this object.
    bool failed = false;
  };

  class SliceJob;

  // Gives queues of expiries to the ranges with subscribers, and finds those that are due [T-123].
  void LookAtQueues(const ClockReading& now);
  void Look(const ClockReading& now);
  // Returns the body of the close that begins a sweep. It is empty unless holds must yield [T-62].
  absl::Cord FirstClose(const ClockReading& now, const Replica& replica) const;
  void BeginSweeps(const ClockReading& now);
  // Returns the replica if the sweep may go on, and otherwise null.
  Replica* ReplicaOf(const Sweep& sweep) const;
  // Starts the job for one slice of the sweep that has waited longest.
  void BeginSlice(const ClockReading& now);
  void EndSlice(const ClockReading& now);
  uint64_t SliceSteps(const ClockReading& now) const;
  void Close(const ClockReading& now, absl::Cord body, Sweep* sweep);

  const StoreOptions* const options_;
  const kv::Engine* const engine_;
  ReplicaTable* const replicas_;
  RequestIntake* const intake_;
  std::deque<RangeId> due_;
  std::list<Sweep> sweeps_;
  Sweep* slicing_ = nullptr;                      // The sweep whose slice has begun and not ended.
  std::optional<kv::GarbagePass::Search> found_;  // The result of its job.
  std::set<RangeId> known_;                       // The ranges of `due_` and `sweeps_`.
  consensus::Instant looked_at_;
  consensus::Instant queues_looked_at_;
  uint64_t clock_ = 0;   // The time of that look, as a version.
  uint64_t queues_ = 0;  // This many ranges needed memory for their expiries then.
  consensus::Instant sliced_at_;
  uint64_t steps_written_per_ms_ = 0;
  uint64_t rows_swept_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_GARBAGE_SWEEPER_H_
