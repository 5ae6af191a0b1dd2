// Surveys the cluster and lists its problems. It exports the last list as `rasputin_problem`.
//
// It remembers the outages of the last survey, and looks a second time before it reports a new one.
// One thread at a time may call List, which blocks for up to a few seconds.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_FINDER_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_FINDER_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <utility>

#include "consensus/core/types.h"
#include "rasputin/admin/v1/inspection.pb.h"
#include "server/status/inspection/outages.h"
#include "server/status/inspection/survey.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class ProblemFinder {
 public:
  struct Ports {
    std::function<Survey()> survey_health;
    std::function<consensus::Instant()> now;
    std::function<void(consensus::Duration)> sleep;
  };

  explicit ProblemFinder(Ports ports) : ports_(std::move(ports)) {}

  // The gauges refer to this object.
  void AddMetrics(MetricsRegistry* registry) const;
  admin::v1::ListProblemsResponse List();

 private:
  const Ports ports_;
  Outages outages_;
  consensus::Instant surveyed_at_ = consensus::Instant::min();
  std::atomic<uint64_t> present_{0};  // It has a bit for each of ProblemKinds().
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_PROBLEM_FINDER_H_
