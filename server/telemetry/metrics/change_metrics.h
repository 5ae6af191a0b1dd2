// Subscriptions, watches and the store's reads of changes, as metrics.
//
// The class is thread-safe, and must live for as long as the registry is rendered.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_CHANGE_METRICS_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_CHANGE_METRICS_H_

#include <cstdint>
#include <mutex>

#include "range/types/change_options.h"
#include "server/front/front_end.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class ChangeMetrics {
 public:
  void AddTo(MetricsRegistry* registry) {
    const auto read = [this](const uint64_t* value) {
      return [this, value] {
        const std::lock_guard<std::mutex> lock(mutex_);
        return static_cast<double>(*value);
      };
    };
    const auto gauge = [&](const char* name, const char* help, const uint64_t* value) {
      registry->AddGauge(name, help, read(value));
    };
    const auto counter = [&](const char* name, const char* help, const uint64_t* value) {
      registry->AddCounterSource(name, help, read(value));
    };
    gauge("rasputin_subscriptions", "Open subscriptions at this node.", &front_.open);
    gauge("rasputin_subscription_feeds",
          "Groups of subscribers for which the node reads the changes only once.", &front_.feeds);
    gauge("rasputin_subscription_bytes", "Memory of this node's subscriptions and watches.",
          &front_.bytes);
    gauge("rasputin_watches", "Open watches at this node.", &front_.watches);
    counter("rasputin_subscription_changes_total", "Changes sent, counted for each subscriber.",
            &front_.changes_sent);
    counter("rasputin_subscription_reads_total", "Requests of this node for changes.",
            &front_.reads);
    counter("rasputin_subscriptions_too_slow_total", "Subscriptions ended for being too slow.",
            &front_.too_slow);
    gauge("rasputin_change_ring_bytes", "Memory of this store's recent changes.",
          &store_.ring_bytes);
    gauge("rasputin_change_catch_up_bytes", "Memory for reading older changes.",
          &store_.catch_up_bytes);
    gauge("rasputin_change_requests_waiting", "Requests that wait for a change at this store.",
          &store_.waiting);
    counter("rasputin_change_ring_reads_total",
            "Requests for changes that were answered from memory.", &store_.ring_reads);
    counter("rasputin_change_history_reads_total",
            "Requests for changes that were answered from the storage engine.",
            &store_.history_reads);
    counter("rasputin_change_search_steps_total",
            "Steps through the engine for older changes and for watches.", &store_.rows_searched);
  }

  void Update(const SubscriptionCounters& front, const range::ChangeCounters& store) {
    const std::lock_guard<std::mutex> lock(mutex_);
    front_ = front;
    store_ = store;
  }

 private:
  std::mutex mutex_;
  SubscriptionCounters front_;
  range::ChangeCounters store_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_CHANGE_METRICS_H_
