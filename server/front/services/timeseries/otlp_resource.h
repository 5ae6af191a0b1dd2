// Holds what the resource of an OTLP export, which describes its sender, says about its points.
//
// The views point into the bytes that were read. The hashes are stored, so they must never change.
// The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_RESOURCE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_RESOURCE_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "server/front/services/timeseries/otlp_labels.h"

namespace rasputin::server {

struct OtlpResource {
  void Read(absl::string_view resource, const ResourceChoice& choice);

  absl::Status status;
  OtlpAttributes attributes;
  api::LabelViews labels;  // The chosen attributes, by name.
  uint64_t labels_hash = 0;
  std::string sender;  // A result of NameSender.
  bool is_sdk = false;
  bool counts_first_totals = false;
  bool has_instance_label = false;
  // A hash of the service's namespace, name and instance id, and of `process.pid`.
  uint64_t declared_hash = 0;
  bool has_instance_id = false;
  // A hash of `process.pid`, which no Collector adds or changes, or 0.
  uint64_t pid_hash = 0;
  // A hash of the attributes that name a process and are no labels, or 0.
  uint64_t process_hash = 0;
};

// Returns the key of the resource's series of `target_info`, as Prometheus's receiver of OTLP would
// make it, or no bytes if it has none. The longest attributes are left out until the others fit.
std::string TargetInfoSeries(absl::string_view resource, const ResourceChoice& choice);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_OTLP_RESOURCE_H_
