// Joins what the stores say of their activity into the answer to GetOverview.
//
// The functions are pure. The size of the answer grows with the stores and the collections, but not
// with the ranges.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_OVERVIEW_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_OVERVIEW_H_

#include <cstddef>
#include <cstdint>

#include "rasputin/admin/v1/inspection.pb.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

// This limits the groups of clients and the waits of a store, and the decisions of the cluster.
inline constexpr size_t kOverviewEntriesMax = 50;

// Keeps `store_ids` sorted and free of repeats.
void AddStoreOfCollection(uint64_t store_id, admin::v1::CollectionUse* use);

admin::v1::GetOverviewResponse MakeOverview(const Survey& survey);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_OVERVIEW_H_
