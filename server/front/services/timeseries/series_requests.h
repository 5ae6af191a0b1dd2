// Checks the requests of TimeseriesService, and turns them into what ranges take.
//
// Errors are INVALID_ARGUMENT, and name neither metrics nor labels. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_REQUESTS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_REQUESTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "kv/timeseries/levels.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "rasputin/type/v1/request.pb.h"
#include "server/front/services/timeseries/label_leases.h"

namespace rasputin::server {

using RecordedCells = std::vector<storage::v1::RecordedCell>;

// The packed samples that one cell of a request adds.
struct AddedSamples {
  uint64_t count = 0;
  uint64_t span_ms = 0;
};

struct ParsedRecord {
  std::string collection;
  RecordedCells cells;
  std::vector<uint32_t> buckets_joined;  // It has one number for each cell.
  std::vector<AddedSamples> added;       // So has this.
  std::vector<LeasedPoint> leased;
  std::optional<type::v1::RequestId> request_id;
  bool wants_quorum = false;
  bool replace = false;
  bool keeps_samples = false;
  bool keeps_recorded = false;
  bool has_packed = false;  // A cell has packed samples.
  bool has_points = false;  // A cell has the points of streams.
};
absl::StatusOr<ParsedRecord> ParseRecord(absl::Cord request);
// Checks the cells that replace others against the levels of their collection.
absl::Status CheckReplacements(const ParsedRecord& record, const kv::CellLevels& levels);

// Decodes any other request of the service.
absl::Status ParseSeriesRead(const absl::Cord& bytes, google::protobuf::Message* request);
absl::Status CheckQuery(const timeseries::v1::QueryRequest& query);
// Rounds the beginning and the step to the cells that the beginning has at `now_ms`.
void RoundQuery(const kv::CellLevels& levels, uint64_t now_ms, timeseries::v1::QueryRequest* query);

kv::CellLevels::List LevelsOf(const type::v1::Collection& collection);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_SERIES_REQUESTS_H_
