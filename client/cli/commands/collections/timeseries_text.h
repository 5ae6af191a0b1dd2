// Writes the answer to a query of time series as a table, as JSON and as OpenMetrics.
//
// The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TIMESERIES_TEXT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TIMESERIES_TEXT_H_

#include <string>

#include "client/cli/output/output.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client {

// The text is empty without a point.
Printout PointsOf(const timeseries::v1::QueryRequest& query,
                  const timeseries::v1::QueryResponse& response);
// All families are gauges, because a point describes its own step and is not cumulative.
std::string PointsOpenMetrics(const timeseries::v1::QueryRequest& query,
                              const timeseries::v1::QueryResponse& response);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TIMESERIES_TEXT_H_
