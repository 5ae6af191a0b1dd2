// See revived_rows.h.

#include "range/offline/revived_rows.h"

#include "api/restores/revision_rule.h"
#include "glog/logging.h"
#include "kv/engine/indexed_batch.h"
#include "kv/etcd/keyspace_type.h"
#include "kv/history/row_reader.h"
#include "kv/history/row_writer.h"
#include "kv/range_state/range_rows.h"
#include "kv/timeseries/journal_commands.h"
#include "range/replica/range_data.h"

namespace rasputin::range {
namespace {

bool IsKeyspace(const RangeDescriptor& range) {
  return range.collection_type() == type::v1::COLLECTION_TYPE_ETCD && !range.dropped();
}

bool HasJournal(const RangeDescriptor& range) {
  return range.collection_type() == type::v1::COLLECTION_TYPE_TIMESERIES && !range.dropped() &&
         kv::HasLanes(RangeData(&range, /*floor=*/0).scope());
}

// [E-16] The lost writes may include a restore. Most revisions lie far below the clock's figure,
// and rise only to that, or they would fall at a later restore into another cluster. The others
// stem from a restore, which has raised the term to its time [E-20]. The forced configuration then
// adds its own skip.
absl::Status OutrunLostRestores(const kv::RangeScope& scope, uint64_t now_ms,
                                const kv::Engine& engine, kv::IndexedBatch* batch) {
  const absl::StatusOr<storage::v1::KeyspaceState> state = kv::ReadKeyspaceState(scope, engine);
  if (!state.ok() || state->loading()) return state.status();
  const uint64_t by_clock = api::RevisionAfter(0, now_ms, now_ms) - api::kRevisionsSkipped;
  const uint64_t wanted = state->revision() + api::kRevisionsSkipped < by_clock
                              ? by_clock
                              : api::RevisionAfter(state->revision(), state->term(), now_ms);
  return kv::SkipKeyspaceRevisions(scope, wanted - state->revision(), /*unix_ms=*/0, batch);
}

absl::Status RepairLeases(const kv::RangeScope& scope, const LeaseRepairs& leases, uint64_t version,
                          kv::IndexedBatch* batch) {
  kv::RowWriter writer(scope, version, batch);
  if (const auto needed = leases.needed_rows.find(scope.range_id);
      needed != leases.needed_rows.end()) {
    for (const auto& [key, payload] : needed->second) {
      const auto row = kv::ReadRow(scope, key, version, *batch);
      if (!row.ok()) return row.status();
      if (row->has_value()) continue;
      if (absl::Status status = writer.Put(key, {version}, payload); !status.ok()) return status;
    }
  }
  const auto ended = leases.ended_keys.find(scope.range_id);
  if (ended == leases.ended_keys.end()) return absl::OkStatus();
  for (const storage::v1::LeasedKey& leased : ended->second) {
    // Locks do not count, because nothing else would ever delete the key.
    const absl::string_view key = UserKey(leased.key());
    const auto row = kv::ReadRow(scope, key, version, *batch);
    if (!row.ok()) return row.status();
    if (!row->has_value() || (*row)->lease_id != leased.lease_id()) continue;
    if (const auto deleted = writer.Delete(key, version); !deleted.ok()) return deleted.status();
  }
  return absl::OkStatus();
}

}  // namespace

bool NeedsRepair(const RangeDescriptor& range, const LeaseRepairs& leases) {
  return IsKeyspace(range) || HasJournal(range) || leases.needed_rows.contains(range.range_id()) ||
         leases.ended_keys.contains(range.range_id());
}

absl::Status RepairRows(const RangeDescriptor& range, const LeaseRepairs& leases, uint64_t now_ms,
                        kv::Engine* engine) {
  auto applied = kv::ReadAppliedState(range.range_id(), *engine);
  if (!applied.ok()) return applied.status();
  CHECK(applied->has_value()) << "the store has a replica of range " << range.range_id();
  RangeData data(&range, (*applied)->version_floor);
  if (absl::Status status = data.Load(engine); !status.ok()) return status;
  kv::IndexedBatch batch(engine);
  absl::Status status;
  if (IsKeyspace(range)) {
    status = OutrunLostRestores(data.scope(), now_ms, *engine, &batch);
  } else if (HasJournal(range)) {
    // [C-55] The lost members may have handed an open run over, and a fence would then shut its new
    // samples out.
    status = kv::SealRuns(data.scope(), &batch);
  } else {
    status = RepairLeases(data.scope(), leases, ++(*applied)->version_floor, &batch);
  }
  if (!status.ok()) return status;
  kv::WriteAppliedState(range.range_id(), **applied, &batch);
  return batch.Commit();
}

}  // namespace rasputin::range
