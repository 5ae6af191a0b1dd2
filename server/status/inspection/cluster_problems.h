// Finds the problems that show only when stores are compared, and what operators left unfinished.
//
// The function is pure. It judges the stores that have answered, and leaves the others to
// outages.h.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_CLUSTER_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_CLUSTER_PROBLEMS_H_

#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

void FindClusterProblems(const Survey& survey, Problems* problems);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_CLUSTER_PROBLEMS_H_
