// Builds the answer to Query: it merges the points of pages, and writes their totals and the notes.
//
// Its memory follows the number of points, and not that of series or cells. The object sends
// nothing, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_QUERY_ANSWER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_QUERY_ANSWER_H_

#include <memory>

#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "server/front/routing/front_options.h"
#include "server/front/services/timeseries/series_answers.h"

namespace rasputin::server {

// The times of the query are already rounded.
std::unique_ptr<SeriesAnswer> NewQueryAnswer(const timeseries::v1::QueryRequest& query,
                                             const TimeseriesOptions& options);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_QUERY_ANSWER_H_
