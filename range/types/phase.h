// What a request waits for, and how long it has waited for each thing.
//
// The times serve operators, and no decision depends on them. All are plain values, which neither
// allocate nor read a clock.

#ifndef RASPUTIN_RANGE_TYPES_PHASE_H_
#define RASPUTIN_RANGE_TYPES_PHASE_H_

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <numeric>

#include "consensus/core/types.h"

namespace rasputin::range {

// admin.v1.CallPhase explains the phases. The numbers travel between stores, and never change.
enum class Phase : uint8_t {
  kRouting = 0,
  kAdmission = 1,
  kLocks = 2,
  kReplication = 3,
  kApplying = 4,
  kOther = 5,
};
inline constexpr size_t kPhaseCount = 6;

// The phases of a request that takes less time are not reported to anybody.
inline constexpr consensus::Duration kPhasesReportedFrom = std::chrono::milliseconds(50);

struct PhaseTimes {
  consensus::Duration& operator[](Phase phase) { return spent[static_cast<size_t>(phase)]; }
  consensus::Duration operator[](Phase phase) const { return spent[static_cast<size_t>(phase)]; }
  consensus::Duration Total() const {
    return std::accumulate(spent.begin(), spent.end(), consensus::Duration());
  }

  // Adds exactly `span`, and takes the last phase of `other`. If `other` is longer, all its phases
  // shrink alike. Whatever it lacks goes to `rest`.
  void AddSpan(consensus::Duration span, const PhaseTimes& other, Phase rest) {
    const consensus::Duration total = other.Total();
    last = other.last;
    if (span <= consensus::Duration()) return;
    const double share = total <= span ? 1 : static_cast<double>(span.count()) / total.count();
    for (size_t i = 0; i < kPhaseCount; ++i) {
      const consensus::Duration part =
          std::min(span, std::chrono::duration_cast<consensus::Duration>(other.spent[i] * share));
      spent[i] += part;
      span -= part;
    }
    (*this)[share < 1 ? other.last : rest] += span;
  }

  std::array<consensus::Duration, kPhaseCount> spent{};
  Phase last = Phase::kRouting;
};

// A stopwatch that is always in one phase.
struct PhaseClock {
  void Enter(consensus::Instant now, Phase phase) {
    if (now > since) times[times.last] += now - since;
    since = std::max(since, now);
    times.last = phase;
  }
  PhaseTimes Read(consensus::Instant now) const {
    PhaseClock stopped = *this;
    stopped.Enter(now, times.last);
    return stopped.times;
  }

  consensus::Instant since;  // `times` reaches up to here, and `times.last` goes on.
  PhaseTimes times;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_PHASE_H_
