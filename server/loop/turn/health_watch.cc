// See health_watch.h.

#include "server/loop/turn/health_watch.h"

#include <glog/logging.h>

namespace rasputin::server {

void HealthWatch::OnHealth(const range::Health& health) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const bool was_sick = range::IsSick(last_.own.fitness);
  const bool is_sick = range::IsSick(health.own.fitness);
  LOG_IF(WARNING, is_sick && (!was_sick || health.own.sickness != last_.own.sickness))
      << "This store is sick: " << health.symptom
      << ". It hands its leaderships to stores that fare better. event=store-sick";
  LOG_IF(INFO, was_sick && !is_sick)
      << "This store is no longer sick, and gets leaderships back in a while. event=store-well";
  LOG_IF(WARNING, health.is_backlogged && !last_.is_backlogged)
      << "Flushes or compactions are behind, so writes are slowed down. `rasputin doctor` says "
         "what to do. event=compactions-behind";
  LOG_IF(INFO, !health.is_backlogged && last_.is_backlogged)
      << "Flushes and compactions have caught up. event=compactions-caught-up";
  last_ = health;
}

std::string HealthWatch::Trouble() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return last_.is_outlier ? "the store is sick: " + last_.symptom + "; use another node" : "";
}

}  // namespace rasputin::server
