// Chooses the rows of a map, and computes their cells.
//
// The rows cover each collection that they show without gaps. The load of a reported part is
// divided among its slices by their numbers of ranges. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_ROWS_H_
#define RASPUTIN_SERVER_FRONT_HEAT_ROWS_H_

#include <cstddef>
#include <vector>

#include "rasputin/admin/v1/inspection.pb.h"
#include "server/front/heat/key_axis.h"
#include "server/front/heat/time_axis.h"

namespace rasputin::server::heat_map {

// A row has the slices from `begin` up to `end`.
struct RowSlices {
  size_t begin = 0;
  size_t end = 0;
};

// Returns the rows in key order.
std::vector<RowSlices> ChooseRows(const admin::v1::GetHeatMapRequest& request, const KeyAxis& keys,
                                  const TimeAxis& times);
// Returns the index of the first row that ends beyond the slice, or the number of rows.
size_t FirstRowBeyond(const std::vector<RowSlices>& rows, size_t slice);
// Adds the rows with their keys and cells.
void AddRows(const std::vector<RowSlices>& rows, const KeyAxis& keys, const TimeAxis& times,
             admin::v1::GetHeatMapResponse* map);

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_ROWS_H_
