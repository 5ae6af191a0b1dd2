// See last_cells.h.

#include "client/backup/last_cells.h"

#include <cstddef>
#include <string>
#include <utility>

#include "absl/hash/hash.h"
#include "absl/status/statusor.h"
#include "api/timeseries/series.h"
#include "client/backup/item_copier.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client::backup {
namespace {

std::pair<size_t, size_t> HashesOfKey(const timeseries::v1::Cell& cell) {
  const std::string series = api::SeriesKey(cell).value_or("");
  return {absl::HashOf(series, cell.time_ms(), cell.level()),
          absl::HashOf(cell.level(), cell.time_ms(), series)};
}

}  // namespace

// Roll-ups delete very many cells of other values, so those are left out.
void LastCells::Survey(const Record& record, bool is_change) {
  ++surveyed_;
  timeseries::v1::Cell cell;
  if (!ParseCell(record, &cell)) return;
  const bool is_of_last_level = cell.level() + 1 == levels_;
  const bool may_have_samples = record.deleted()
                                    ? is_of_last_level
                                    : (is_change || !is_of_last_level) && HasPackedSamples(cell);
  const std::pair<size_t, size_t> key = HashesOfKey(cell);
  if (!may_have_samples && !cells_.contains(key)) return;
  Last& last = cells_[key];
  last.record = surveyed_;
  if (record.deleted()) last.deletion = surveyed_;
}

bool LastCells::Takes(const Record& record) {
  ++seen_;
  timeseries::v1::Cell cell;
  if (cells_.empty() || !ParseCell(record, &cell)) return true;
  const auto found = cells_.find(HashesOfKey(cell));
  if (found == cells_.end()) return true;
  return seen_ > found->second.deletion && (takes_earlier_states_ || seen_ == found->second.record);
}

}  // namespace rasputin::client::backup
