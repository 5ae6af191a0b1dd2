// Decides in which cells the samples of a series are stored [C-50].
//
// Commands write the result, and a scan shows it for the samples that are still in the journal. The
// function is pure but for `read`.

#ifndef RASPUTIN_KV_TIMESERIES_SAMPLE_PLACING_H_
#define RASPUTIN_KV_TIMESERIES_SAMPLE_PLACING_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/cell_reader.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/series_rows.h"

namespace rasputin::kv {

struct PlacedCell {
  CellPlace place;
  std::string payload;
};

// Takes an encoded cell.
inline bool HasSamples(absl::string_view histogram) {
  api::EncodedCell cell;
  return api::SplitCell(histogram, &cell) && !cell.samples.empty();
}

// Returns the payload of a stored cell, or no bytes.
using CellReader = absl::FunctionRef<std::string(CellPlace place)>;

// Returns the cells that change, or nullopt if a stored one is malformed. The samples, whose times
// ascend, go to `level`, and from a full cell to a finer one. Those whose time any cell has already
// are left out, except that with `over_stale` a value replaces a stale marker. `head` spares reads,
// and is null if the series has no cell.
std::optional<std::vector<PlacedCell>> PlaceSamples(const CellLevels& levels,
                                                    const SeriesHead* head, int level,
                                                    std::vector<api::Sample> samples,
                                                    bool over_stale, CellReader read);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_SAMPLE_PLACING_H_
