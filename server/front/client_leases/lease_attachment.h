// Extends a transaction so that it attaches the keys which it sets with a client lease [T-25].
//
// Each branch gets a guard on the row of each of its leases, and one hidden set for each key. The
// guard's read lock keeps the lease from ending while the transaction is undecided.

#ifndef RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_ATTACHMENT_H_
#define RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_ATTACHMENT_H_

#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/tasks/task.h"

namespace rasputin::server {

class LeaseRanges;

bool NamesClientLeases(const storage::v1::Transaction& transaction);

struct AttachAnswer : RangeAnswer {
  bool is_foreign = false;  // A lease belongs to another user than the caller.
};

// The transaction must name a lease. It is ready if the outcome is kOk and no lease is foreign.
// `caller` may be null, and is not used after the task has first waited.
Task<AttachAnswer> AttachKeys(LeaseRanges* ranges, const Caller* caller,
                              storage::v1::Transaction* transaction, Instant deadline);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_ATTACHMENT_H_
