// Finds the problems that begin at the clients: lasting troubles, and tokens that they will miss.
//
// The functions are pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_CLIENT_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_CLIENT_PROBLEMS_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "rasputin/inspection/v1/inspection.pb.h"
#include "rasputin/type/v1/rights.pb.h"
#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

void FindClientProblems(const Survey& survey, Problems* problems);

// These two return a phrase, which may hold names that users have chosen.
std::string DescribeTrouble(const inspection::v1::ClientTrouble& trouble);
std::string DescribeExpiry(const type::v1::Token& token, int64_t now_seconds);
// Returns the first flag that the text names, such as "--calls-max", or nothing.
absl::string_view FlagIn(absl::string_view text);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_CLIENT_PROBLEMS_H_
