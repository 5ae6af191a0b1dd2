// What all replicas of a store share: its ports, settings and counters.
//
// The context outlives the replicas. It is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_REPLICA_CONTEXT_H_
#define RASPUTIN_RANGE_REPLICA_REPLICA_CONTEXT_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "consensus/core/lease_view.h"
#include "consensus/log/shared_log.h"
#include "kv/engine/empty_spans.h"
#include "kv/range_state/range_scope.h"
#include "kv/range_state/read_sets.h"
#include "kv/range_state/session_cache.h"
#include "kv/range_state/slice.h"
#include "range/load/load_book.h"
#include "range/replica/pending_request.h"
#include "range/replica/read_jobs.h"
#include "range/replica/row_loader.h"
#include "range/replica/version_clock.h"
#include "range/types/health.h"
#include "range/types/ports.h"

namespace rasputin::range {

class ChangeServer;
class DamagedValues;
class LeaderOnlyLedger;
class IntegrityBook;
struct ReplicaState;
class StaleLocks;

struct ReplicaContext {
  StoreId store;
  uint64_t cluster_id = 0;
  const Ports* ports = nullptr;
  consensus::log::SharedLog* log = nullptr;
  const consensus::LeaseView* leases = nullptr;
  VersionClock* versions = nullptr;
  LoadBook* loads = nullptr;
  consensus::Instant turn_began;  // The current turn began at this instant.
  consensus::Duration lease_duration{};
  uint64_t next_origin_sequence = 1;           // Names proposals of this process.
  std::function<ReplicaState*(RangeId)> find;  // Finds a local replica, or returns null.
  size_t apply_entries_max = 512;
  kv::EmptySpans* empty_spans = nullptr;  // Lets scans skip spans of deleted rows.
  uint64_t scan_passes_max = 0;           // See kv::ScanPage.
  ChangeServer* changes = nullptr;
  StaleLocks* stale_locks = nullptr;
  DamagedValues* damaged = nullptr;
  IntegrityBook* integrity = nullptr;
  consensus::Instant keys_applied_at = consensus::Instant::min();  // See BlobGate.
  uint64_t item_bytes_applied = 0;    // Counts the commands of logs, objects and time series.
  LeaderOnlyLedger* early = nullptr;  // It may be null if no request is leader-only.
  consensus::Duration lock_wait_max{};
  uint64_t slice_rows = kv::kSliceRows;
  kv::SessionBudget* session_budget = nullptr;
  kv::ReadSets::Memory read_sets;
  std::shared_ptr<kv::ReadCache> read_cache;  // Jobs share it, because they may outlive the store.
  bool verifies_sessions = false;             // See kv::SessionCache::verifies.
  bool history_yields = true;                 // See StoreOptions.
  double clock_rate_error_max = 0;
  // The replicas raise these; see StoreCounters.
  WaitTotals lock_waits;
  uint64_t locks_met_when_applied = 0;
  uint64_t closes_on_demand = 0;
  uint64_t follower_reads = 0;
  // Holds KeyspacePermit::shown by collection id. It outlasts permits and replicas.
  std::map<uint64_t, std::shared_ptr<std::atomic<uint64_t>>> shown_directly;
  Health health;
  // The engine is stalled and the log is over its limit, so followers take no commands.
  bool is_log_overgrown = false;
  ReadJobs read_jobs;
  RowLoader loader;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_REPLICA_CONTEXT_H_
