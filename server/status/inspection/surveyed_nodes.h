// Groups the stores of a survey into nodes, and has a node's troubles reported once.
//
// The functions are pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_SURVEYED_NODES_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_SURVEYED_NODES_H_

#include <vector>

#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

// It points into the survey, is never empty, and begins with the node's first store.
using SurveyedNode = std::vector<const SurveyedStore*>;

std::vector<SurveyedNode> ListSurveyedNodes(const Survey& survey);

// Siblings share a clock, certificates, flags and perhaps a disk. A problem with one of those stays
// only at the first store that has it, and names the others.
void JoinProblemsOfSiblings(const Survey& survey, Problems* problems);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_SURVEYED_NODES_H_
