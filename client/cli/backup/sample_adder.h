// Adds samples of Prometheus to the series that lack them, and leaves all else in their cells.
//
// Samples are a set, so adding one twice changes nothing. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_SAMPLE_ADDER_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_SAMPLE_ADDER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/cell_parts.h"
#include "client/cli/backup/cluster.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

// A request of a restore ends with the cell that makes it this large.
inline constexpr uint64_t kCellRequestBytes = 512 << 10;

// Waits for the quorum. A refused cell gives FAILED_PRECONDITION.
absl::Status RecordAllCells(Timeseries* timeseries, const std::string& collection,
                            timeseries::v1::RecordRequest request);

class SampleAdder {
 public:
  // The cluster must outlive the adder.
  SampleAdder(Cluster* cluster, std::string collection)
      : cluster_(cluster), collection_(std::move(collection)) {}

  // Takes the key of a series, and samples whose times ascend.
  absl::Status Add(absl::string_view series, absl::Span<const api::Sample> samples);
  // Sends what Add has kept back.
  absl::Status Flush();

 private:
  Cluster* const cluster_;
  const std::string collection_;
  std::optional<type::v1::CollectionOptions> options_;
  timeseries::v1::RecordRequest request_;
  uint64_t bytes_ = 0;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_SAMPLE_ADDER_H_
