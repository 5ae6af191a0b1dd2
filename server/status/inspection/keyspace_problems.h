// Finds keyspaces of etcd that are less protected than their operator believes.
//
// The function is pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_KEYSPACE_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_KEYSPACE_PROBLEMS_H_

#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

void FindKeyspaceProblems(const Survey& survey, Problems* problems);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_KEYSPACE_PROBLEMS_H_
