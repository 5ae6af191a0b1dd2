// The commands of the group `metrics`.
//
// Each returns its exit code. command_table_key.cc describes them.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TIMESERIES_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TIMESERIES_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

int MetricsRecord(const Context& context);
int MetricsQuery(const Context& context);
int MetricsSeries(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TIMESERIES_COMMANDS_H_
