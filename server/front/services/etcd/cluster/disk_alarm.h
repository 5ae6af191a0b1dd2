// Decides whether full disks raise the alarm NOSPACE of a keyspace. The function is pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_DISK_ALARM_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_DISK_ALARM_H_

#include "consensus/core/types.h"
#include "range/types/descriptor.h"
#include "range/types/health.h"

namespace rasputin::server {

// Returns whether the store `self` knows of so many voters with full disks that the other live
// ones are no majority. The range then refuses writes that add data [C-34].
bool LacksRoomOnDisks(const range::RangeDescriptor& range, consensus::StoreId self,
                      const range::Health& health);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_DISK_ALARM_H_
