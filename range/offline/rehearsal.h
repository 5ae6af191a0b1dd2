// Works out what a stopped replica will hold if its whole log is committed.
//
// The engine lacks what it had not flushed, and a replica without peers does not learn how far its
// log is committed. So the commands are applied to a batch that is thrown away. The rehearsal does
// not look beyond a step of a split or merge. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_OFFLINE_REHEARSAL_H_
#define RASPUTIN_RANGE_OFFLINE_REHEARSAL_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/locks/lock_table.h"
#include "range/replica/range_data.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/recovery.pb.h"

namespace rasputin::range {

class Rehearsal {
 public:
  // Both pointers must outlive the object.
  Rehearsal(const RangeDescriptor* descriptor, kv::Engine* engine)
      : descriptor_(descriptor), engine_(engine), rows_(engine) {}

  // Call it once, before the others. Returns NOT_FOUND if the engine has no such replica.
  absl::Status Run(const consensus::log::SharedLog& log);

  // Returns the locks and outcome rows.
  std::vector<kv::Lock> Locks() const;
  // Adds the directory, the edge of a log and the children of logged splits. If the report lists
  // leased keys, it adds those too, for which it reads all rows.
  absl::Status AddTo(storage::v1::SurvivorReport* report) const;
  // Adds the keys of a range of client leases, if it has seen the whole log.
  absl::Status AddLeaseRows(storage::v1::SurvivorReport* report) const;

 private:
  absl::Status Apply(const consensus::Entry& entry);
  absl::Status AddLogEdge(storage::v1::SurvivorReport* report) const;
  absl::Status AddLeasedKeys(storage::v1::SurvivorReport* report) const;

  const RangeDescriptor* const descriptor_;
  kv::Engine* const engine_;
  kv::IndexedBatch rows_;
  std::optional<RangeData> data_;
  uint64_t generation_ = 0;
  bool stopped_ = false;  // A step of a split or merge was reached.
  std::vector<uint64_t> children_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_REHEARSAL_H_
