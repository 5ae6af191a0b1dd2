// Drops the idle clients of the ranges that this store leads, and ages all session caches [H-22].
//
// In each round, jobs read the ranges' session queues. A range whose queue is due gets commands
// until it no longer is. A sweep that is refused waits for the next round. A range without clients
// logs nothing. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_GARBAGE_SESSION_SWEEPER_H_
#define RASPUTIN_RANGE_GARBAGE_SESSION_SWEEPER_H_

#include <array>
#include <cstddef>
#include <deque>
#include <optional>

#include "range/state/replica_table.h"
#include "range/turn/request_intake.h"
#include "range/types/request.h"

namespace rasputin::range {

class SessionSweeper {
 public:
  SessionSweeper(consensus::Duration interval, ReplicaTable* replicas, RequestIntake* intake,
                 const ClockReading& now)
      : interval_(interval),
        replicas_(replicas),
        intake_(intake),
        next_round_(now.boot + interval) {}

  // Call it in each turn, unless the engine lags behind the replicas.
  void Run(const ClockReading& now);
  // A round begins in a turn that happens anyway.
  consensus::Instant NextDeadline() const;

 private:
  // This many commands are under way at once.
  static constexpr size_t kSweepsMax = 4;

  struct Sweep final : Completion {
    void Done(Response response) override {
      waits = false;
      if (response.outcome != Outcome::kOk || response.body.empty()) range = RangeId();
    }

    RangeId range;  // It is set while the range has more to sweep.
    bool waits = false;
  };
  class QueueJob;

  // Goes on with the round for some replicas.
  void Look();
  void Propose(const ClockReading& now, Sweep* sweep);

  const consensus::Duration interval_;
  ReplicaTable* const replicas_;
  RequestIntake* const intake_;
  consensus::Instant next_round_;
  std::optional<RangeId> looks_from_;  // It is set during a round.
  bool has_job_ = false;
  std::deque<RangeId> due_;
  std::array<Sweep, kSweepsMax> sweeps_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_GARBAGE_SESSION_SWEEPER_H_
