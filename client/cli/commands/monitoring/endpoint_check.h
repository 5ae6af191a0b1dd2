// Says why an endpoint gave no list of problems, and what to do about that.
//
// The result has the form of a problem, with an id that begins with `endpoint-`. Only this endpoint
// is contacted. The functions are thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_ENDPOINT_CHECK_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_ENDPOINT_CHECK_H_

#include <string>

#include "absl/status/status.h"
#include "client/cli/commands/monitoring/port_check.h"
#include "client/client_options.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::client {

struct EndpointFacts {
  std::string endpoint;
  absl::Status error;  // That of ListProblems. It is OK if the node has answered without a store.
  PortFinding port;
  std::string tls_misfit;  // Names the endpoint, the cause and the remedy; it may be empty.
};

// Makes the further connections that this error calls for. It blocks for some seconds at most.
EndpointFacts ExamineEndpoint(const ClientOptions& options, const std::string& endpoint,
                              const absl::Status& error);

// This function is pure.
admin::v1::Problem ProblemOfEndpoint(const EndpointFacts& facts);

// Takes the error that names endpoints of different clusters [L-37].
admin::v1::Problem ProblemOfMixedEndpoints(const absl::Status& mixed);

// Returns whether a node was reached that has declined to answer.
bool IsRefusal(const admin::v1::Problem& problem);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_ENDPOINT_CHECK_H_
