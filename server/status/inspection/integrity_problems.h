// Finds halted replicas, ranges whose replicas differ, and damaged messages.
//
// The functions are pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_INTEGRITY_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_INTEGRITY_PROBLEMS_H_

#include "range/types/census.h"
#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

// Copies what the other two functions need into a store's answer.
void ReportIntegrity(const range::Census& census, inspection::v1::StoreHealth* health);

void FindIntegrityProblems(const Survey& survey, Problems* problems);
admin::v1::ComparisonSummary SumUpComparisons(const Survey& survey);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_INTEGRITY_PROBLEMS_H_
