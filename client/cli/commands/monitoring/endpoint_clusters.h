// Asks each endpoint for its cluster, for the commands that call their endpoints one by one [L-37].
//
// Each address of a name counts as an endpoint. No other address is contacted. Thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_ENDPOINT_CLUSTERS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_ENDPOINT_CLUSTERS_H_

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/client_options.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::client {

// All is empty if there is only one endpoint.
struct EndpointClusters {
  absl::Status mixed;       // It is FAILED_PRECONDITION if the endpoints tell different clusters.
  uint64_t cluster_id = 0;  // One of them has told it.
  // These refuse the caller's credentials, as nodes with another secret do.
  std::vector<admin::v1::Problem> refusals;
  std::vector<std::string> uninitialized;  // Each sentence names a node, and what it waits for.
  std::vector<std::string> silent;
};

// An endpoint counts as silent after `patience`, or a quarter of the deadline if that is less.
EndpointClusters AskEndpointsForClusters(
    const ClientOptions& options, std::chrono::milliseconds patience = std::chrono::seconds(3));

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_ENDPOINT_CLUSTERS_H_
