// Adds up where one call of a client has waited.
//
// The front end reports only steps that take range::kPhasesReportedFrom, so most calls need no
// timeline. Steps may overlap, and each moment counts for the step that ends first. The class is
// deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_CALL_TIMELINE_H_
#define RASPUTIN_SERVER_FRONT_PORTS_CALL_TIMELINE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "range/types/phase.h"

namespace rasputin::server {

// A request to a range with all its attempts, or the beginning of another kind of waiting.
struct CallStep {
  enum class Kind : uint8_t {
    kFinished,
    kUnderWay,  // `ended` is the present. The report counts only if the call ends before the step.
    kMark,      // From `ended` on, the time between steps belongs to `times.last`.
  };

  static CallStep Mark(consensus::Instant now, range::Phase phase) {
    CallStep mark;
    mark.kind = Kind::kMark;
    mark.began = mark.ended = now;
    mark.times.last = phase;
    return mark;
  }

  Kind kind = Kind::kFinished;
  consensus::Instant began;
  consensus::Instant ended;
  range::PhaseTimes times;
  uint64_t range = 0;
  uint64_t store = 0;
  uint64_t collection = 0;
  // A full key of this very call, or nothing. That of a mark serves if the longest step has none.
  absl::string_view key;
};

class CallTimeline {
 public:
  static constexpr size_t kKeyBytesMax = 1024;

  // Where a step has waited.
  struct Place {
    uint64_t range = 0;
    uint64_t store = 0;
    uint64_t collection = 0;
    std::optional<std::string> key;  // It lacks the collection's id.
    bool key_is_cut = false;
  };
  struct Summary {
    range::PhaseTimes times;  // They add up to the call's duration.
    Place place;              // It is that of the longest step.
  };

  explicit CallTimeline(consensus::Instant started);

  void Add(const CallStep& step);
  Summary Summarize(consensus::Instant ended) const;

 private:
  struct UnderWay {
    CallStep step;  // It has no key.
    Place place;
  };

  void Count(const CallStep& step);

  range::PhaseClock clock_;  // Its phase is that of the last mark.
  // This is the last phase of the step that ended at `clock_.since`, if that was no mark.
  std::optional<range::Phase> last_of_step_;
  consensus::Duration longest_{};
  Place place_;
  Place marked_;
  std::optional<UnderWay> under_way_;  // This is the oldest step of the newest report.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_CALL_TIMELINE_H_
