// Finds the problems that a store reports of itself: those of its disk, its data and its ports.
//
// The function is pure. It is not responsible for stores that do not answer (outages.h), nor for
// differences between stores (cluster_problems.h).

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_STORE_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_STORE_PROBLEMS_H_

#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

void FindStoreProblems(const SurveyedStore& store, uint64_t now_ms, Problems* problems);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_STORE_PROBLEMS_H_
