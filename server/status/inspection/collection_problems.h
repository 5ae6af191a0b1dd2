// Finds the problems of collections: creations, quotas, and the ports and old values of keyspaces.
//
// The texts name ids only, because the console shows them even where it hides names. The function
// is pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_COLLECTION_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_COLLECTION_PROBLEMS_H_

#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

void FindCollectionProblems(const Survey& survey, Problems* problems);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_COLLECTION_PROBLEMS_H_
