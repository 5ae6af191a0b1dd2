// Extends a transaction so that it attaches the keys which it sets with a client lease [T-25].
//
// Each branch gets a guard on the row of each of its leases, and one hidden set for each key. The
// guard's read lock keeps the lease from ending while the transaction is undecided.

#ifndef RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_ATTACHMENT_H_
#define RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_ATTACHMENT_H_

#include <functional>
#include <memory>

#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class LeaseRanges;

bool NamesClientLeases(const storage::v1::Transaction& transaction);

// The transaction must name a lease. It is ready if the outcome is kOk and no lease `is_foreign`,
// which means that it belongs to another user than `caller`. `caller` is not used after the return.
using AttachDone =
    std::function<void(const ClockReading& now, const RangeAnswer& answer, bool is_foreign)>;
void AttachKeys(const ClockReading& now, LeaseRanges* ranges, const Caller* caller,
                std::shared_ptr<storage::v1::Transaction> transaction, Instant deadline,
                AttachDone done);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CLIENT_LEASES_LEASE_ATTACHMENT_H_
