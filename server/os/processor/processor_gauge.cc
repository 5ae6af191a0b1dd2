// See processor_gauge.h.

#include "server/os/processor/processor_gauge.h"

#include <algorithm>
#include <chrono>

namespace rasputin::server {
namespace {

// Below this no thread can be near its limit, so the threads are not read.
constexpr double kThreadsFromCores = 0.4;
// A group that runs out in this share of its periods has nothing to spare, whoever uses it up.
constexpr double kThrottledShare = 0.8;

double RestOfQuota(const QuotaCounters& before, const QuotaCounters& now, double used_cores,
                   double seconds) {
  if (now.throttled_seconds - before.throttled_seconds >= kThrottledShare * seconds) return 0;
  if (before.used_seconds.has_value() && now.used_seconds.has_value()) {
    used_cores = std::max(used_cores, (*now.used_seconds - *before.used_seconds) / seconds);
  }
  return std::max(0.0, now.cores - used_cores);
}

}  // namespace

std::optional<type::v1::ProcessorLoad> ProcessorGauge::Measure(consensus::Instant now) {
  const double seconds =
      std::chrono::duration<double>(now - std::exchange(measured_at_, now)).count();
  const std::optional<ProcessorCounters> before = std::exchange(counters_, files_.Read());
  if (!before.has_value() || !counters_.has_value() || seconds <= 0 ||
      before->machine_id != counters_->machine_id) {
    executors_.clear();
    return std::nullopt;
  }
  const double used = std::max(0.0, counters_->used_seconds - before->used_seconds) / seconds;
  const double idle = std::max(0.0, counters_->idle_seconds - before->idle_seconds) / seconds;
  double spare = idle;
  for (const auto& [folder, quota] : counters_->quotas) {
    const auto known = before->quotas.find(folder);
    const QuotaCounters& earlier = known == before->quotas.end() ? quota : known->second;
    spare = std::min(spare, RestOfQuota(earlier, quota, used, seconds));
  }
  type::v1::ProcessorLoad load;
  load.set_used_cores(used);
  load.set_spare_cores(spare);
  load.set_idle_cores(idle);
  load.set_serial_cores(std::min(1.0, BusiestExecutor(used, seconds)));
  load.set_machine_id(counters_->machine_id);
  return load;
}

// Without two readings of the threads, the whole process counts as one.
double ProcessorGauge::BusiestExecutor(double used_cores, double seconds) {
  const std::map<std::string, double> before = std::exchange(executors_, {});
  if (used_cores < kThreadsFromCores) return used_cores;
  executors_ = files_.ReadExecutors();
  if (before.empty()) return used_cores;
  double most = 0;
  for (const auto& [id, used_seconds] : executors_) {
    const auto known = before.find(id);
    if (known != before.end()) most = std::max(most, used_seconds - known->second);
  }
  return most / seconds;
}

}  // namespace rasputin::server
