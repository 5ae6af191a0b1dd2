// Finds the harm that wrong clocks do: a time that nobody has confirmed, and versions in the
// future.
//
// cluster_problems.h compares the clocks themselves. The function is pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_CLOCK_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_CLOCK_PROBLEMS_H_

#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

void FindClockProblems(const Survey& survey, Problems* problems);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_CLOCK_PROBLEMS_H_
