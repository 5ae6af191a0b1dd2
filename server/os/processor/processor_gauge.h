// Measures how much processor time this process uses, and how much more it could get.
//
// The gauge turns two readings of the kernel's counters into rates. It follows changes of quota and
// affinity. It does not judge the figures (range/types/headroom.h), and is not thread-safe.

#ifndef RASPUTIN_SERVER_OS_PROCESSOR_PROCESSOR_GAUGE_H_
#define RASPUTIN_SERVER_OS_PROCESSOR_PROCESSOR_GAUGE_H_

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "consensus/core/types.h"
#include "rasputin/type/v1/load.pb.h"
#include "server/os/processor/kernel_files.h"

namespace rasputin::server {

class ProcessorGauge {
 public:
  // See KernelFiles for `root`.
  explicit ProcessorGauge(std::string root = "") : files_(std::move(root)) {}

  // Returns the means since the last call. Returns nullopt at the first call, after a change of
  // affinity, and if the kernel does not tell.
  std::optional<type::v1::ProcessorLoad> Measure(consensus::Instant now);

 private:
  double BusiestExecutor(double used_cores, double seconds);

  KernelFiles files_;
  // These describe the last call.
  consensus::Instant measured_at_;
  std::optional<ProcessorCounters> counters_;
  std::map<std::string, double> executors_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_PROCESSOR_PROCESSOR_GAUGE_H_
