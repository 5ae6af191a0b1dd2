// What a store reports about one of its replicas.
//
// It is a plain value that was true when it was asked for.

#ifndef RASPUTIN_RANGE_TYPES_REPLICA_STATUS_H_
#define RASPUTIN_RANGE_TYPES_REPLICA_STATUS_H_

#include <cstdint>
#include <vector>

#include "consensus/core/core.h"
#include "range/types/request.h"
#include "range/types/store_summary.h"

namespace rasputin::range {

struct ReplicaStatus {
  // At most one replica of a range does so at a time, which `serving` alone does not guarantee.
  bool ReadsByLease() const { return serving && lease_left > consensus::Duration::zero(); }

  RangeDescriptor descriptor;
  ReplicaId replica;
  consensus::Role role = consensus::Role::kFollower;
  consensus::Term term;
  consensus::Index committed;
  consensus::Index applied;
  consensus::Index last;
  StoreId leader_store;
  bool serving = false;              // See Core::IsEstablishedLeader.
  bool halted = false;               // It has halted for any reason.
  bool stuck = false;                // It has halted at an entry that it cannot apply.
  consensus::Duration lease_left{};  // This is 0 without a valid leader lease.
  uint64_t approximate_bytes = 0;    // The engine's last estimate, or 0 if there is none.
  // A leader lists the progress of the other members here.
  std::vector<consensus::MemberProgress> members;
  VersionSummary versions;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_REPLICA_STATUS_H_
