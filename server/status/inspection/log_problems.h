// Finds the groups of readers that cannot go on or are about to lose records, and the streams that
// are trimmed although most of their partitions are empty.
//
// Only the details have names, because the console shows the other texts even where it hides
// names. The function is pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_LOG_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_LOG_PROBLEMS_H_

#include <string>

#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

void FindLogProblems(const Survey& survey, Problems* problems);
// Returns a phrase without names, such as "keeps failing at offset 7 of partition 2 (3 failures)".
std::string DescribeStall(const inspection::v1::LogGroupStall& stall);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_LOG_PROBLEMS_H_
