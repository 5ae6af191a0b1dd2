// The collection type `timeseries`, as the range layer calls it.
//
// README.md gives its rules and formats. The object has no state.

#ifndef RASPUTIN_KV_TIMESERIES_TIMESERIES_TYPE_H_
#define RASPUTIN_KV_TIMESERIES_TIMESERIES_TYPE_H_

#include "kv/collection_type.h"

namespace rasputin::kv {

const CollectionType& TimeseriesType();

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TIMESERIES_TIMESERIES_TYPE_H_
