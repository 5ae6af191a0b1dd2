// A fixture that adds the classes of range/snapshot to LifecycleBench.
//
// They are connected as in a store, and the test calls them directly.

#ifndef RASPUTIN_RANGE_TESTING_SNAPSHOT_BENCH_H_
#define RASPUTIN_RANGE_TESTING_SNAPSHOT_BENCH_H_

#include <vector>

#include "kv/range_state/range_rows.h"
#include "range/snapshot/copy_pace.h"
#include "range/snapshot/incoming_snapshots.h"
#include "range/snapshot/outgoing_snapshots.h"
#include "range/snapshot/snapshot_admission.h"
#include "range/snapshot/snapshot_installer.h"
#include "range/testing/lifecycle_bench.h"
#include "range/types/request.h"

namespace rasputin::range {

class SnapshotBench : public LifecycleBench {
 protected:
  static constexpr kv::AppliedState kSnapshotState{/*index=*/9, /*term=*/1, /*version_floor=*/0};

  // Returns all chunks of a snapshot of the range at kSnapshotState, as another store sends them.
  std::vector<consensus::SnapshotChunk> ChunksOf(const RangeDescriptor& descriptor) const;

  // Finishes the jobs that have run, and those that they start.
  void FinishJobs();

  CopyPace pace{options.snapshot_bytes_per_second, options.snapshot_bytes_per_second_max,
                opened_at.boot};
  OutgoingSnapshots outgoing{&options, ports.engine, &batch, log.get(), &replicas,
                             &outbox,  &absorbed,    &pace,  opened_at};
  SnapshotAdmission admission{&replicas, &tombstones, &absorbed, &starter, &removals, &checks};
  SnapshotInstaller installer{&batch,  log.get(), ports.observer, &replicas,
                              &outbox, &peers,    &starter,       &removals};
  IncomingSnapshots incoming{&options,   ports.engine, &replicas, &outbox,
                             &admission, &installer,   &pace};
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_SNAPSHOT_BENCH_H_
