// Adds the figures of the blob files to the metrics.
//
// They are read without entering the event loop.

#ifndef RASPUTIN_SERVER_STATUS_HEALTH_BLOB_METRICS_H_
#define RASPUTIN_SERVER_STATUS_HEALTH_BLOB_METRICS_H_

#include <cstdint>

#include "kv/blob/blob_engine.h"
#include "kv/engine/blob_values.h"
#include "server/os/disk/disk_engine.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

// `disk` must live for as long as the metrics are read.
inline void AddBlobMetrics(const DiskEngine* disk, MetricsRegistry* registry) {
  const auto count = [disk](uint64_t kv::BlobCounts::*field) {
    return [disk, field] { return static_cast<double>(disk->engine->counts().*field); };
  };
  registry->AddGauge("rasputin_bulk_files", "Files that hold large values.",
                     count(&kv::BlobCounts::files));
  registry->AddGauge("rasputin_bulk_bytes",
                     "Space of the large values, including dead ones that are not freed yet.",
                     count(&kv::BlobCounts::held_bytes));
  registry->AddGauge("rasputin_bulk_live_bytes",
                     "Estimated size of the large values that are still in use.",
                     count(&kv::BlobCounts::live_bytes));
  registry->AddCounterSource("rasputin_bulk_written_bytes_total", "Bytes appended to blob files.",
                             count(&kv::BlobCounts::written_bytes));
  registry->AddCounterSource("rasputin_bulk_freed_bytes_total",
                             "Bytes of blob files that were freed.",
                             count(&kv::BlobCounts::freed_bytes));
  registry->AddCounterSource("rasputin_bulk_checked_values_total",
                             "Large values that the sweeper has compared with their rows.",
                             count(&kv::BlobCounts::checked_values));
  registry->AddGauge("rasputin_bulk_unsynced_bytes", "Bytes of blob files that wait for a sync.",
                     [disk] { return static_cast<double>(disk->files->UnsyncedBytes()); });
  registry->AddGauge("rasputin_bulk_reserve_bytes", "Space reserved for deletions on a full disk.",
                     [disk] { return static_cast<double>(disk->files->ReserveBytes()); });
  registry->AddGauge(
      "rasputin_bulk_refusing",
      "1 while large writes of logs and objects are refused for lack of space.", [disk] {
        return disk->engine->blob()->Room(/*for_piece=*/true) == kv::DiskRoom::kAmple ? 0.0 : 1.0;
      });
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_HEALTH_BLOB_METRICS_H_
