// A fixture that adds the classes of range/lifecycle to ReplicaBench.
//
// They are connected as in a store, and the test calls them directly.

#ifndef RASPUTIN_RANGE_TESTING_LIFECYCLE_BENCH_H_
#define RASPUTIN_RANGE_TESTING_LIFECYCLE_BENCH_H_

#include "range/leases/lease_peers.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/lifecycle/membership_checks.h"
#include "range/lifecycle/merge_waits.h"
#include "range/lifecycle/removals.h"
#include "range/lifecycle/replica_starter.h"
#include "range/lifecycle/tombstones.h"
#include "range/lifecycle/unknown_ranges.h"
#include "range/testing/replica_bench.h"

namespace rasputin::range {

class LifecycleBench : public ReplicaBench {
 protected:
  LeasePeers peers{&replicas};
  Tombstones tombstones{ports.engine, &batch, log.get()};
  MergeWaits merge_waits{&replicas};
  UnknownRanges unknown{options.lease_duration, &replicas, &outbox};
  MembershipChecks checks{options.lease_duration, &replicas, &outbox};
  AbsorbedRanges absorbed{ports.engine, log.get(), &replicas, &outbox};
  ReplicaStarter starter{&options, log.get(), &replicas, &outbox, &merge_waits, &unknown};
  Removals removals{options.lease_duration,
                    ports.observer,
                    &replicas,
                    &outbox,
                    &peers,
                    &tombstones,
                    &absorbed,
                    &starter,
                    &unknown};
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_LIFECYCLE_BENCH_H_
