// Counts how many nodes, hosts and zones the cluster can lose now.
//
// It goes by the voters that work, and not by the replication factor. The function is pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_FAULT_TOLERANCE_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_FAULT_TOLERANCE_H_

#include "rasputin/admin/v1/inspection.pb.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

// Sets `tolerance` and `tolerance_groups`, unless the survey lacks the meta range.
void DescribeTolerance(const Survey& survey, admin::v1::ListProblemsResponse* response);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_FAULT_TOLERANCE_H_
