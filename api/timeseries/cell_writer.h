// Encodes a cell; cell_reader.h takes it apart again.
//
// kv/timeseries/README.md gives the bytes. The functions are pure.

#ifndef RASPUTIN_API_TIMESERIES_CELL_WRITER_H_
#define RASPUTIN_API_TIMESERIES_CELL_WRITER_H_

#include <string>

#include "absl/strings/string_view.h"
#include "api/timeseries/cell_contents.h"
#include "api/timeseries/cell_reader.h"

namespace rasputin::api {

// The cell must have a value, a last point, a sample or a point. It gets the format kShifted if
// that says all.
std::string EncodeCell(const CellContents& cell);
// Returns the cell that has only these samples, which PackSamples has encoded.
std::string CellOfPacked(absl::string_view packed);
// SplitExact undoes this.
std::string JoinExact(ExactCell cell);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TIMESERIES_CELL_WRITER_H_
