// Says which ranges without a leader have no working replica at all, and what can be done then.
//
// The texts name no keys. The function is pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_LOST_REPLICAS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_LOST_REPLICAS_H_

#include <cstdint>
#include <set>

#include "rasputin/admin/v1/inspection.pb.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

// Extends the problem of the ranges `unled`, if all voters of some are on the stores `down`.
void AddLostReplicas(const Survey& survey, const std::set<uint64_t>& unled,
                     const std::set<uint64_t>& down, admin::v1::Problem* problem);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_LOST_REPLICAS_H_
