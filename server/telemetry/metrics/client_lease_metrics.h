// The client leases that this store counts, grants and ends, as metrics.
//
// The class is thread-safe, and must live for as long as the registry is rendered.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_CLIENT_LEASE_METRICS_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_CLIENT_LEASE_METRICS_H_

#include <atomic>
#include <cstdint>

#include "server/front/front_end.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class ClientLeaseMetrics {
 public:
  void AddTo(MetricsRegistry* registry) {
    const auto read = [](const std::atomic<uint64_t>* value) {
      return [value] { return static_cast<double>(value->load()); };
    };
    registry->AddGauge("rasputin_client_leases",
                       "Client leases in the ranges that this store leads.", read(&counted_));
    registry->AddCounterSource("rasputin_client_leases_granted_total",
                               "Client leases that this node has granted.", read(&granted_));
    registry->AddCounterSource("rasputin_client_leases_expired_total",
                               "Client leases that this node has ended because they ran out.",
                               read(&expired_));
    registry->AddCounterSource("rasputin_client_leases_revoked_total",
                               "Client leases that this node has ended for a Revoke.",
                               read(&revoked_));
    registry->AddCounterSource("rasputin_client_lease_keys_deleted_total",
                               "Keys that this node has deleted because their lease ended.",
                               read(&keys_deleted_));
  }

  void Update(const FrontCounters& counters) {
    counted_ = counters.client_leases_counted;
    granted_ = counters.client_leases_granted;
    expired_ = counters.client_leases_expired;
    revoked_ = counters.client_leases_revoked;
    keys_deleted_ = counters.client_lease_keys_deleted;
  }

 private:
  std::atomic<uint64_t> counted_{0};
  std::atomic<uint64_t> granted_{0};
  std::atomic<uint64_t> expired_{0};
  std::atomic<uint64_t> revoked_{0};
  std::atomic<uint64_t> keys_deleted_{0};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_CLIENT_LEASE_METRICS_H_
