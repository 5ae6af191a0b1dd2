// Defines the metrics of clients' requests, which both the event loop and the executors count.
//
// A method is named like "KvService/Get". The functions are thread-safe.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_REQUEST_METRICS_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_REQUEST_METRICS_H_

#include <algorithm>
#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

inline constexpr char kRequestCounterName[] = "rasputin_requests_total";
inline constexpr char kRequestHistogramName[] = "rasputin_request_seconds";

// Returns whether the method reads or writes data, and should be answered at once.
inline bool IsCallForData(absl::string_view method) {
  constexpr absl::string_view kServices[] = {
      "KvService",     "TxnService",        "LeaseService",   "LockService",   "LogService",
      "ObjectService", "TimeseriesService", "MetricsService", "RemoteStorage", "KV",
      "Lease"};
  // These wait on purpose, except for a pipeline, whose operations count as single calls already.
  constexpr absl::string_view kLeftOut[] = {"KvService/Pipeline",   "LockService/Acquire",
                                            "LogService/Read",      "LogService/Poll",
                                            "Lease/LeaseKeepAlive", "TxnService/AwaitTurn"};
  const auto has = [](const auto& names, absl::string_view name) {
    return std::find(std::begin(names), std::end(names), name) != std::end(names);
  };
  return has(kServices, method.substr(0, method.find('/'))) && !has(kLeftOut, method);
}

inline Counter* AddRequestCounter(MetricsRegistry* registry, const std::string& method, int code) {
  return registry->AddCounter(kRequestCounterName, "Calls of clients by method and gRPC code.",
                              absl::StrCat("method=\"", method, "\",code=\"", code, "\""));
}

inline Histogram* AddRequestHistogram(MetricsRegistry* registry, const std::string& method) {
  return registry->AddHistogram(kRequestHistogramName,
                                "Time from a client's request to its answer.",
                                absl::StrCat("method=\"", method, "\""));
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_REQUEST_METRICS_H_
