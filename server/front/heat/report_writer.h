// Writes columns into a HeatReport, with one measure and the keys of the collections asked for.
//
// Each stored key goes into the report once. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_REPORT_WRITER_H_
#define RASPUTIN_SERVER_FRONT_HEAT_REPORT_WRITER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "rasputin/heat/v1/heat.pb.h"
#include "server/front/heat/heat_history.h"

namespace rasputin::server::heat_map {

class ReportWriter {
 public:
  // The report's times are later than the store's by `offset_ms`. The pointers must outlive the
  // object.
  ReportWriter(const admin::v1::GetHeatMapRequest& request, int64_t offset_ms, const KeyTable* keys,
               heat::v1::HeatReport* report);

  void Add(const StoredColumn& column);
  // Adds a result of Condense. A report has room for the keys of one such column.
  void Add(int64_t start_ms, int64_t end_ms, const std::vector<Span>& parts);

 private:
  static constexpr uint16_t kNoIndex = UINT16_MAX;

  // The functions give a part's key, the index of that key in the report, and its load as a span.
  template <typename Part, typename KeyOf, typename IndexOf, typename LoadOf>
  void AddColumn(int64_t start_ms, int64_t end_ms, const std::vector<Part>& parts,
                 const KeyOf& key_of, const IndexOf& index_of, const LoadOf& load_of);
  uint16_t AddKey(absl::string_view key);

  const admin::v1::HeatMeasure measure_;
  const std::string first_key_;
  const std::string end_key_;
  const int64_t offset_ms_;
  const KeyTable* const keys_;
  heat::v1::HeatReport* const report_;
  std::vector<uint16_t> index_of_;  // Maps the id of a stored key to its index in the report.
  uint16_t keys_added_ = 0;
};

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_REPORT_WRITER_H_
