// Inspects the storage directory of a stopped store, and revives ranges that have lost their
// majority or all replicas for good.
//
// Reviving breaks the protocol's promise on purpose: acknowledged writes that the survivor's log
// lacks are lost. An operator asks for it (server/node/recovery), and plan_execution.h orders the
// steps. Every step is durable when it returns and may be repeated. A crash leaves each replica
// in its old or its new state. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_OFFLINE_OFFLINE_STORE_H_
#define RASPUTIN_RANGE_OFFLINE_OFFLINE_STORE_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/configuration.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/engine.h"
#include "kv/locks/lock_table.h"
#include "range/offline/lease_repairs.h"
#include "range/offline/lost_ranges.h"
#include "range/store.h"
#include "rasputin/storage/v1/recovery.pb.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

class OfflineStore {
 public:
  // Recovers the log and the state, and fails, as Store::Open does. `directory` and `engine` must
  // outlive the result. `now` needs at least the wall clock. Returns NOT_FOUND if the directory
  // belongs to no cluster.
  static absl::StatusOr<std::unique_ptr<OfflineStore>> Open(
      const StoreOptions& options, consensus::log::SegmentDirectory* directory, kv::Engine* engine,
      const ClockReading& now);

  const storage::v1::StoreManifest& manifest() const { return manifest_; }
  absl::StatusOr<storage::v1::StoreReport> Inspect() const;
  // Returns the locks and outcome rows that the replica will have if its log is committed. It does
  // not look beyond a step of a split or merge in that log.
  absl::StatusOr<std::vector<kv::Lock>> ListLocks(const RangeDescriptor& descriptor) const;
  // Returns the highest version that the replica has applied or has in its log, or 0.
  absl::StatusOr<uint64_t> FindNewestVersion(const storage::v1::ReplicaReport& replica) const;
  // Returns what PlanRecovery needs, apart from the time and the node's list of stores. The
  // leased keys take a pass over all rows, which also checks all large values. The second argument
  // is the id of the collection of client leases, if it is known.
  absl::StatusOr<storage::v1::SurvivorReport> Survey(bool with_leased_keys,
                                                     uint64_t lease_collection = 0) const;

  // Returns nullopt if this store has no replica of the range.
  absl::StatusOr<std::optional<storage::v1::ReplicaReport>> Find(RangeId range) const;

  // Makes the store refuse programs that would let a lost range serve. It closes the way
  // back of an upgrade that is not finished.
  absl::Status RequireMarksOfLoss();
  // Adds the replica as a learner to each configuration in its log that would remove it.
  absl::Status KeepMember(const storage::v1::ReplicaReport& replica);
  // Applies the logs of these replicas up to the positions, with their splits and merges. The next
  // step that changes rows makes that durable.
  absl::Status Commit(const std::map<RangeId, consensus::LogPosition>& positions);
  // Thaws a replica that has applied its whole log, and deletes its rows from `end_key` on. Its
  // fence rises to `fence`.
  absl::Status Confine(const storage::v1::ReplicaReport& replica, const std::string& end_key,
                       uint64_t fence);
  // Writes the rows into a replica of the meta range that has applied its whole log.
  absl::Status Enter(const storage::v1::ReplicaReport& replica, const MissedRows& missed);
  // Runs RepairRows on a replica that has applied its whole log.
  absl::Status Repair(const storage::v1::ReplicaReport& replica, const LeaseRepairs& leases);
  // Appends a configuration whose only member is the local replica, in a term above any that it
  // knows, and ends its binding. The range then disowns older positions [T-40].
  absl::Status MakeLone(const storage::v1::ReplicaReport& replica);
  // Removes the replica with its state, and leaves a tombstone.
  absl::Status Remove(const storage::v1::ReplicaReport& replica);
  // Creates the range's only replica, which must be on this store. It does nothing if the store has
  // ever had that replica. Returns FAILED_PRECONDITION if another one here has some of its keys.
  absl::Status MakeAnew(const NewRange& made);

 private:
  OfflineStore(const StoreOptions& options, consensus::log::SegmentDirectory* directory,
               kv::Engine* engine, const ClockReading& now)
      : options_(options), directory_(directory), engine_(engine), now_(now) {}

  uint64_t NowMs() const;
  absl::Status Settle(const std::map<RangeId, consensus::LogPosition>& committed);
  absl::StatusOr<storage::v1::ReplicaReport> Report(const RangeDescriptor& descriptor) const;
  absl::StatusOr<bool> HasHad(const RangeDescriptor& range) const;
  // Returns the descriptors of this store's replicas.
  absl::StatusOr<std::vector<RangeDescriptor>> Descriptors() const;

  const StoreOptions options_;
  consensus::log::SegmentDirectory* const directory_;
  kv::Engine* const engine_;
  const ClockReading now_;
  storage::v1::StoreManifest manifest_;
  consensus::log::Recovered recovered_;
  std::unique_ptr<consensus::log::SharedLog> log_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_OFFLINE_STORE_H_
