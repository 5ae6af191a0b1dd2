// Counts the samples that bypass each collection's journal, so that `rasputin doctor` shows them.
//
// It forgets a collection soon after its last such sample. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_BYPASS_TALLY_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_BYPASS_TALLY_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class BypassTally {
 public:
  static constexpr Duration kWindow = std::chrono::seconds(10);

  void Add(Instant now, const std::string& collection, uint64_t samples) {
    const int64_t window = WindowOf(now);
    if (window != window_) {
      before_.swap(counts_);
      if (window != window_ + 1) before_.clear();
      counts_.clear();
      window_ = window;
    }
    counts_[collection] += samples;
  }

  // Judges the last whole window.
  void Report(Instant now, inspection::v1::StoreHealth* health) const {
    if (WindowOf(now) > window_ + 1) return;
    for (const auto& [collection, samples] : WindowOf(now) == window_ ? before_ : counts_) {
      const uint64_t per_second = samples / (kWindow / std::chrono::seconds(1));
      if (per_second == 0) continue;
      inspection::v1::SlowJournal* const journal = health->add_slow_journals();
      journal->set_collection(collection);
      journal->set_bypasses_per_second(per_second);
    }
  }

 private:
  static int64_t WindowOf(Instant now) { return now.time_since_epoch() / kWindow; }

  int64_t window_ = 0;
  std::map<std::string, uint64_t> counts_;  // These are of `window_`.
  std::map<std::string, uint64_t> before_;  // These are of the window before it.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_BYPASS_TALLY_H_
