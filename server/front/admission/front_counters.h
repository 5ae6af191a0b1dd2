// The counters that the parts of the front end raise, and that metrics and tests read.
//
// These are plain values. They are not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ADMISSION_FRONT_COUNTERS_H_
#define RASPUTIN_SERVER_FRONT_ADMISSION_FRONT_COUNTERS_H_

#include <array>
#include <cstdint>

#include "server/front/admission/fair_queue.h"

namespace rasputin::server {

struct SubscriptionCounters {
  uint64_t changes_sent = 0;  // A change counts once for each subscriber.
  uint64_t reads = 0;         // Counts the requests for changes.
  uint64_t too_slow = 0;      // Counts the subscriptions that were ended for being slow.
  // These describe the present.
  uint64_t open = 0;
  uint64_t feeds = 0;
  uint64_t bytes = 0;
  uint64_t watches = 0;
  uint64_t etcd_watch_bytes = 0;  // The watches of etcd's API count here, and their events above.
};

// Counts what this node's coordinator and lock resolver did; see
// server/front/transactions/README.md.
struct TransactionCounters {
  uint64_t in_one_range = 0;  // Counts transactions that were answered by one command.
  uint64_t committed = 0;     // These three count attempts by how they ended.
  uint64_t aborted = 0;
  uint64_t unknown = 0;
  uint64_t ordered_attempts = 0;
  uint64_t groups = 0;  // These two count the groups that were committed, and their members.
  uint64_t grouped = 0;
  uint64_t votes_forgotten = 0;
  uint64_t answers_repeated = 0;  // Counts prepares that found an answer at the primary.
  uint64_t lock_free_reads = 0;   // These two count branches without writes.
  uint64_t locked_reads = 0;
  uint64_t queued = 0;   // Counts waits for another transaction of this node.
  uint64_t refused = 0;  // Counts transactions beyond the limits of TransactionOptions.
  uint64_t finished_committed =
      0;  // These two count the attempts that the lock resolver completed.
  uint64_t finished_aborted = 0;
};

// server/telemetry/metrics/record_log_metrics.h says what these count.
struct RecordLogCounters {
  uint64_t records_appended = 0;
  uint64_t bytes_appended = 0;
  uint64_t appends_combined = 0;
  uint64_t records_read = 0;
  uint64_t bytes_read = 0;
  uint64_t retention_trims = 0;
  uint64_t reads_open = 0;
};

struct TimeseriesCounters {
  uint64_t cells_recorded = 0;
  uint64_t cells_refused = 0;  // This includes the points of OTLP that gave no cell.
  uint64_t cells_queried = 0;
  uint64_t cells_rolled_up = 0;
  uint64_t cells_expired = 0;
  uint64_t series_deleted = 0;
  uint64_t records_divided_again = 0;  // Counts the parts of records that met a split.
  uint64_t samples_journaled = 0;
  uint64_t samples_bypassed = 0;  // These have left out the journal for a reader of changes.
  uint64_t pieces_handed_over = 0;
  uint64_t journal_bytes = 0;  // This much waits at present in the lanes that this store leads.
};

// Counts what this node did for objects; see server/front/services/objects/README.md.
struct ObjectCounters {
  uint64_t bytes_put = 0;
  uint64_t bytes_got = 0;
  uint64_t uploads_begun = 0;
  uint64_t uploads_timed_out = 0;
  uint64_t uploads_collected = 0;  // It includes the pieces of objects that have ended.
  uint64_t stream_bytes = 0;       // The streams hold this much now.
};

struct FrontCounters {
  uint64_t calls_done = 0;
  uint64_t forwarded = 0;  // Counts requests sent to another store.
  uint64_t retries = 0;
  uint64_t sets_regrouped = 0;  // Counts combined sets whose batch met a split.
  uint64_t stale_routes = 0;    // Counts answers that reported a range mismatch.
  uint64_t directory_reads = 0;
  SubscriptionCounters subscriptions;
  uint64_t empty_pages = 0;  // Counts scan pages that ended among deletions without a row.
  uint64_t moves_done = 0;   // Counts the placement controller's successful moves.
  uint64_t moves_failed = 0;
  TransactionCounters transactions;
  ObjectCounters objects;
  RecordLogCounters logs;
  TimeseriesCounters timeseries;
  uint64_t client_leases_granted = 0;
  uint64_t client_leases_expired = 0;
  uint64_t client_leases_revoked = 0;
  uint64_t client_lease_keys_deleted = 0;
  uint64_t client_leases_counted = 0;  // This many lie in the ranges that the store leads now.
  std::array<uint64_t, kFairLimits> refused{};  // Counts this store's refusals by FairLimit.
  uint64_t expired = 0;  // Counts requests whose deadline passed in this store's queue.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ADMISSION_FRONT_COUNTERS_H_
