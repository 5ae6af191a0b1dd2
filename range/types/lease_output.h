// The results of the lease side of a store.
//
// They are plain values, which the caller may carry to another thread.

#ifndef RASPUTIN_RANGE_TYPES_LEASE_OUTPUT_H_
#define RASPUTIN_RANGE_TYPES_LEASE_OUTPUT_H_

#include <vector>

#include "consensus/core/event.h"
#include "consensus/lease/store_leases.h"

namespace rasputin::range {

// See StoreLeases::Withdraw and StoreLeases::LowestAccepted.
struct LeaseWithdrawal {
  consensus::lease::Withdrawal outcome;
  consensus::Epoch lowest_accepted;
};

// The caller sends the messages and passes the updates to Store::OnLeaseUpdates, in order.
// Whatever had to be logged is already queued in the log.
struct LeaseOutput {
  std::vector<consensus::lease::LeaseMessage> send;
  std::vector<consensus::lease::LeaseUpdate> updates;
  std::vector<consensus::Event> events;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_LEASE_OUTPUT_H_
