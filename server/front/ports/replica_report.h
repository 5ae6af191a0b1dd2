// Converts the summary of a replica to the message that operators receive.
//
// The function is pure and thread-safe. It is not responsible for finding the replica.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_REPLICA_REPORT_H_
#define RASPUTIN_SERVER_FRONT_PORTS_REPLICA_REPORT_H_

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

// The report on a replica that has halted comes with this as the response's message.
inline constexpr char kReportOfHalted[] = "halted";

admin::v1::DescribeRangeResponse ReportReplica(StoreId store, const ReplicaSummary& replica);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_REPLICA_REPORT_H_
