// Writes the list of problems for people and as JSON.
//
// The functions are pure. The sentences come from a node, or from endpoint_check.h.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_PROBLEM_TEXT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_PROBLEM_TEXT_H_

#include <string>

#include "client/cli/output/output.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::client {

// Replaces what a terminal would take as an instruction by blanks.
std::string Printable(const std::string& text);

// Returns a text such as "3 problems, 1 of them critical".
std::string ProblemCountText(const admin::v1::ListProblemsResponse& list);

// Returns a paragraph for each problem. `flags` say how the user reaches the cluster, and are added
// to each command of this program so that it can be copied.
std::string ProblemsText(const admin::v1::ListProblemsResponse& list, const std::string& flags);

Json ProblemsJson(const admin::v1::ListProblemsResponse& list);
// Says in whole lines what the cluster can lose now. It is empty if the server does not tell.
std::string ToleranceText(const admin::v1::ListProblemsResponse& list);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_PROBLEM_TEXT_H_
