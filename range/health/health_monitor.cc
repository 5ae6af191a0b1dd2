// See health_monitor.h.

#include "range/health/health_monitor.h"

#include <algorithm>
#include <chrono>
#include <tuple>
#include <utility>

#include "kv/engine/engine.h"
#include "range/replica/disk_rules.h"

namespace rasputin::range {
namespace {

constexpr consensus::Duration kMonitorInterval = std::chrono::milliseconds(50);
constexpr consensus::Duration kIdleMonitorInterval = std::chrono::milliseconds(500);
// The mean of the processor time rises fast, and then lasts as long as the jitter that it explains.
constexpr double kCoresRiseSeconds = 2;
constexpr double kCoresFallSeconds = 20;
// JitterMeter remembers a delay for this long.
constexpr consensus::Duration kJitterRemembered = std::chrono::seconds(10);
// From here on a leader takes no writes. Those under way still fit, so reads go on.
constexpr double kStopPressure = 0.9;

}  // namespace

void HealthMonitor::Run(consensus::Instant now, bool is_stalled) {
  has_written_ |= !is_stalled;
  if (now < ran_at_ + kMonitorInterval) return;
  const std::chrono::duration<double> elapsed = now - std::exchange(ran_at_, now);
  const double rise = std::exchange(cpu_, {}) / elapsed - cores_;
  cores_ +=
      rise * std::min(elapsed.count() / (rise > 0 ? kCoresRiseSeconds : kCoresFallSeconds), 1.0);

  Symptoms symptoms = vitals_->Measure(now, *siblings_);
  symptoms.cores = cores_;
  symptoms.fills_links = now < link_full_at_ + kJitterRemembered;
  symptoms.is_stalled = !std::exchange(has_written_, false);
  symptoms.own.is_disk_full = HasFullDisk(*context_);
  const kv::EngineDebt debt = context_->ports->engine->Debt();
  const auto read = reads_.Update(now, debt.reads, std::chrono::nanoseconds(debt.read_ns));
  symptoms.reads_are_slower = read > symptoms.own.sync;
  symptoms.own.sync = std::max(symptoms.own.sync, read);
  symptoms.is_stalled |= debt.pressure >= kStopPressure;
  // Deletions must not wait for compactions that wait for space.
  if (!symptoms.own.is_disk_full) {
    symptoms.own.pressure = symptoms.is_stalled ? 1 : debt.pressure;
  }
  Health& health = context_->health;
  const auto state = [&health] {
    return std::make_tuple(health.own.fitness, health.own.sickness, health.is_outlier,
                           health.is_backlogged);
  };
  const auto before = state();
  diagnosis_.Update(now, symptoms, &health);
  if (!steps_aside_) {
    // Otherwise its leaders would wait for it, although no pace helps.
    if (health.own.fitness == Fitness::kUnable) health.own.pressure = 0;
    health.own.fitness = Fitness::kWell;
    health.own.sickness = Sickness::kNone;
    health.is_outlier = false;
  }
  vitals_->Publish(health.own);
  if (state() != before) context_->ports->observer->OnHealth(health);
}

consensus::Instant HealthMonitor::NextDeadline() const {
  const Condition& own = context_->health.own;
  const bool is_quiet = own.fitness == Fitness::kWell && own.pressure == 0;
  return is_quiet ? consensus::Instant::max() : ran_at_ + kIdleMonitorInterval;
}

}  // namespace rasputin::range
