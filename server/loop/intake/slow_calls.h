// Keeps the last slow calls of this store's clients, and logs some of them without their keys.
//
// Calls that are slow only because of their user's limit are meant to be so. Only a sample of them
// is kept, and none is logged. The class is thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_INTAKE_SLOW_CALLS_H_
#define RASPUTIN_SERVER_LOOP_INTAKE_SLOW_CALLS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <vector>

#include "absl/strings/cord.h"
#include "api/route/router.h"
#include "rasputin/admin/v1/inspection.pb.h"
#include "server/front/ports/ports.h"
#include "server/net/rpc/server_call.h"

namespace rasputin::server {

class SlowCalls {
 public:
  static constexpr Duration kDurationMin = std::chrono::milliseconds(500);
  static constexpr size_t kKeptMax = 256;
  static constexpr size_t kLimitedKeptMax = 8;
  static constexpr int kLinesPerMinuteMax = 6;

  static bool IsSlow(const ServerCall& call, Instant now) {
    return now - call.started() + call.limited_for > kDurationMin;
  }

  // Takes a call that has ended with `code`, and for which IsSlow holds. `router` names its
  // collection, and may be null.
  void Add(const ClockReading& now, const ServerCall& call, const std::string& method,
           absl::StatusCode code, const api::Router* router);
  // Returns at most `max` calls with their keys, the newest first.
  std::vector<admin::v1::SlowCall> Newest(size_t max = kKeptMax) const;

 private:
  struct Kept {
    admin::v1::SlowCall call;
    bool is_only_limited = false;
  };

  void Keep(Kept kept);
  void LogIfDue(Instant now, const admin::v1::SlowCall& call);

  // Only the caller of Add uses these four.
  Instant next_limited_ = Instant::min();
  Instant minute_ends_ = Instant::min();
  int lines_left_ = 0;
  uint64_t unlogged_ = 0;

  mutable std::mutex mutex_;  // Guards the rest.
  std::deque<Kept> kept_;     // The newest is the last.
};

// Removes the key, with the name of its collection.
void RemoveKeyOfSlowCall(admin::v1::SlowCall* call);
// Returns an encoded GetOverviewResponse without the keys of slow calls that `sight` may not read.
absl::Cord WithholdKeysOfSlowCalls(const Sight& sight, absl::Cord overview);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_INTAKE_SLOW_CALLS_H_
