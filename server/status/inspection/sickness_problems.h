// Reports a store that is much slower than its peers, or whose engine is behind.
//
// A full disk is a sickness too, but has a problem of its own. The functions are pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_SICKNESS_PROBLEMS_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_SICKNESS_PROBLEMS_H_

#include <cstdint>

#include "kv/engine/engine.h"
#include "range/types/health.h"
#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/status/inspection/problem_kinds.h"

namespace rasputin::server {

// The store's own node calls this.
void ReportSickness(const range::Health& health, const kv::EngineDebt& debt,
                    inspection::v1::StoreHealth* report);

void FindSicknessProblems(uint64_t store_id, const inspection::v1::StoreHealth& report,
                          Problems* problems);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_SICKNESS_PROBLEMS_H_
