// Decides from measurements whether a store is sick, and when it has recovered.
//
// It only judges; step_aside.h acts. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_HEALTH_DIAGNOSIS_H_
#define RASPUTIN_RANGE_HEALTH_DIAGNOSIS_H_

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "consensus/core/types.h"
#include "range/types/health.h"
#include "range/types/siblings.h"

namespace rasputin::range {

// Less jitter than this is no symptom.
inline constexpr consensus::Duration kJitterMin = std::chrono::milliseconds(25);
// The queues of a full link explain this much. TCP needs longer to repair a lost packet.
inline constexpr consensus::Duration kFullLinkJitterMax = std::chrono::milliseconds(150);

struct Symptoms {
  Condition own;  // Its fitness and sickness are not used.
  std::map<consensus::StoreId, Condition> peers;
  consensus::Duration timer_jitter{};  // The store's own timers are often this late.
  double cores = 0;                    // Its turns have lately used this much processor time.
  bool fills_links = false;            // It has lately sent or received large messages.
  bool is_stalled = false;             // Its engine takes no writes.
  bool reads_are_slower = false;       // Then `own.sync` is the time of a read.
};

class Diagnosis {
 public:
  // A store is sick until it has had no symptom for the first of these. It then recovers for the
  // second, which doubles with each relapse up to the third.
  static constexpr consensus::Duration kSickFor = std::chrono::seconds(3);
  static constexpr consensus::Duration kRecoveryMin = std::chrono::seconds(30);
  static constexpr consensus::Duration kRecoveryMax = std::chrono::minutes(32);

  // `siblings` must outlive the object.
  Diagnosis(consensus::Duration lease_duration, const Siblings* siblings)
      : lease_duration_(lease_duration), siblings_(siblings) {}

  // Brings `health` up to date. It must be the same object in each call.
  void Update(consensus::Instant now, const Symptoms& symptoms, Health* health);

 private:
  struct Finding {
    Sickness sickness = Sickness::kNone;
    std::string text{};
  };
  // Measures for how long a condition has held.
  class Streak {
   public:
    bool Lasts(consensus::Instant now, bool holds, consensus::Duration length);

   private:
    consensus::Instant since_ = consensus::Instant::max();
  };

  Finding FindInability(consensus::Instant now, const Symptoms& symptoms,
                        const std::vector<Condition>& nodes);
  Finding FindSlowness(consensus::Instant now, const Symptoms& symptoms,
                       const std::vector<Condition>& nodes, bool was_slow);

  const consensus::Duration lease_duration_;
  const Siblings* const siblings_;
  Streak stalled_;
  Streak pressed_;
  Streak slow_;
  // The engines of equal stores fall behind at different times, so the peers' peak counts.
  double peers_pressure_ = 0;
  consensus::Instant updated_at_{};
  consensus::Instant symptom_at_ = consensus::Instant::min();
  consensus::Duration recovery_ = kRecoveryMin;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_HEALTH_DIAGNOSIS_H_
