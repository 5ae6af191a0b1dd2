// Logs when the store falls sick or behind, and when that ends. It also keeps the text of /readyz.
//
// The class is thread-safe, so that readiness need not wait for the event loop.

#ifndef RASPUTIN_SERVER_LOOP_TURN_HEALTH_WATCH_H_
#define RASPUTIN_SERVER_LOOP_TURN_HEALTH_WATCH_H_

#include <mutex>
#include <string>

#include "range/types/health.h"

namespace rasputin::server {

class HealthWatch {
 public:
  void OnHealth(const range::Health& health);
  // Says why clients are better off at other nodes, or returns an empty string.
  std::string Trouble() const;

 private:
  mutable std::mutex mutex_;
  range::Health last_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_TURN_HEALTH_WATCH_H_
