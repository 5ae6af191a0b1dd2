// Finds the collections whose required labels are not met, and the ranges that depend on one
// failure domain although the cluster has enough others.
//
// The function is pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_PLACEMENT_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_PLACEMENT_PROBLEMS_H_

#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

void FindPlacementProblems(const Survey& survey, Problems* problems);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_PLACEMENT_PROBLEMS_H_
