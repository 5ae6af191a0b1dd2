// Keeps the callers whose freeze of the range is applied, until all members have it in their logs.
//
// A repeated freeze goes through the log like the first. If a leader answered it from its applied
// state, it could overlook a thaw, or vouch for members that have absorbed the range since they
// last answered. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_FREEZE_WAITS_H_
#define RASPUTIN_RANGE_REPLICA_FREEZE_WAITS_H_

#include <vector>

#include "range/replica/pending_request.h"
#include "range/replica/replica_state.h"
#include "range/types/request.h"

namespace rasputin::range {

class FreezeWaits {
 public:
  // `state` must outlive the object.
  explicit FreezeWaits(const ReplicaState* state) : state_(state) {}

  // Takes the caller of the freeze that was applied last. He is refused at `until`.
  void Add(consensus::Instant until, Completion* completion);
  // Answers those whose freeze all members have by now, and those who can wait no longer.
  void Tend(const ClockReading& now, std::vector<Answer>* answers);
  void RefuseAll(const Response& refusal, std::vector<Answer>* answers);
  // Returns when the first caller must be refused, or Instant::max().
  consensus::Instant due() const;

 private:
  struct PendingFreeze {
    consensus::LogPosition position;
    consensus::Instant until;
    Completion* completion = nullptr;
  };

  bool IsHeldByAll(const consensus::LogPosition& position) const;

  const ReplicaState* const state_;
  std::vector<PendingFreeze> freezes_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_FREEZE_WAITS_H_
