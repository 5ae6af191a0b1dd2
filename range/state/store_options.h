// The settings of a store.
//
// They are plain values and do not change while the store is open.

#ifndef RASPUTIN_RANGE_STATE_STORE_OPTIONS_H_
#define RASPUTIN_RANGE_STATE_STORE_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>

#include "consensus/core/types.h"
#include "range/load/split_rules.h"
#include "range/types/change_options.h"
#include "range/types/store_summary.h"

namespace rasputin::range {

struct StoreOptions {
  consensus::Duration lease_duration = std::chrono::seconds(2);  // D.
  double clock_rate_error_max = 0.01;                            // r.
  bool fast_failover = true;                                     // See LeaseOptions.
  // Others may have joined since a copy was taken, so even a lone store listens first [S-11].
  bool expects_peers = false;
  uint64_t seed = 1;
  // The store's time begins here, in microseconds since 1970. With 0 it begins at the wall clock.
  int64_t clock_start_us = 0;
  // [T-99] Without it, versions differ as much as the clocks do, as in a partition. All other rules
  // must hold then too, so their tests turn it off.
  bool follows_fastest_clock = true;
  // An operator wants the ranges that this store leads taken back from the future [T-60].
  bool rewinds_versions = false;
  bool steps_aside = true;     // A sick store hands its leaderships over.
  bool history_yields = true;  // On full disks, deletions take precedence over history [T-64].
  // These limit a range's entries that one follower has not acknowledged, and that no quorum has.
  uint64_t in_flight_bytes_max = 16 << 20;
  uint64_t uncommitted_bytes_max = 64 << 20;
  uint64_t log_segment_bytes = 16 << 20;
  uint64_t log_reserve_bytes = 64 << 20;
  uint64_t log_cache_bytes = 64 << 20;
  uint64_t append_bytes_max = 1 << 20;    // Limits the payload of one message to a follower.
  uint64_t flush_bytes = 32 << 20;        // More unflushed engine bytes start a flush.
  uint64_t log_live_bytes_max = 1 << 30;  // More live log bytes start a flush.
  // For members that lag, a range keeps `log_retain_sizes` times its size of log, and at
  // least `log_retain_bytes`. Once a member's store has been silent for `dead_after`, it keeps an
  // eighth of the former, and at least `log_retain_dead_bytes`.
  uint64_t log_retain_sizes = 2;
  uint64_t log_retain_bytes = 64 << 20;
  uint64_t log_retain_dead_bytes = 4 << 20;
  consensus::Duration dead_after = std::chrono::seconds(10);
  // All ranges together keep at most this much. Each entry takes 32 bytes of memory.
  uint64_t log_kept_bytes_max = uint64_t{4} << 30;
  uint64_t log_kept_entries_max = 2 << 20;
  // A receiver slows the writers of its range to no less than this.
  uint64_t copy_paced_bytes_per_second_min = 1 << 20;
  // All outgoing snapshots share one rate. It starts at the first of these, and grows up to the
  // second while the store fares well. If the second is lower, it is the rate.
  uint64_t snapshot_bytes_per_second = 32 << 20;
  uint64_t snapshot_bytes_per_second_max = 256 << 20;
  // This limits concurrent transfers in each direction. If all are larger than the second number,
  // one small transfer may join them.
  size_t snapshots_max = 2;
  uint64_t snapshot_small_bytes = kSmallRangeBytes;
  // Leaders look for garbage this often, and read at least this many rows in one slice [T-7].
  consensus::Duration sweep_interval = std::chrono::seconds(5);
  uint64_t sweep_rows = 1000;
  // A leader compares its replicas this often, or only on command if it is 0. In the background,
  // all its ranges together hash at this rate.
  consensus::Duration compare_interval = std::chrono::hours(6);
  uint64_t compare_bytes_per_second = 2 << 20;
  uint64_t compare_slice_bytes = 4 << 20;
  // After more repairs of values within a day, the store gives itself up [C-6].
  size_t repairs_per_day_max = 64;
  // Limits the large writes of logs and objects that are under way beside writes of keys.
  uint64_t bulk_beside_keys_bytes = 1 << 20;
  // Leaders look for idle clients this often [H-22].
  consensus::Duration session_sweep_interval = std::chrono::minutes(1);
  uint64_t session_cache_bytes = 128 << 20;  // The session caches of all replicas share this.
  uint64_t read_cache_bytes = 2ULL << 30;    // It holds the views of the journals of samples.
  uint64_t slice_rows = 1024;                // See kv::kSliceRows.
  // Tests set this to compare each answer of a session cache with the rows.
  bool verifies_sessions = false;
  SplitRules split;
  ChangeOptions changes;
  // [C-17] A range gives no leader-only acknowledgement while a leader-only write of this age is
  // not applied. All such writes of the store have at most this size together.
  consensus::Duration async_window = std::chrono::seconds(1);
  uint64_t async_window_bytes = 8 << 20;
  // A request waits this long for a lock. It must not exceed kWaitMax (range/types/request.h).
  consensus::Duration lock_wait_max = std::chrono::milliseconds(300);
  // A lock goes to the lock resolver once it has blocked a request, or has merely existed, for this
  // long.
  consensus::Duration lock_stale_if_awaited = std::chrono::milliseconds(100);
  consensus::Duration lock_stale_after = std::chrono::seconds(1);
  // Limits how many replicas campaign at once. The meta range is exempt, because all routing needs
  // it. An election takes about 10 ms and an attempt fails after D/10. The default allows about
  // 10,000 elections a second, which still finish in time on a busy processor.
  size_t campaigns_max = 128;
  bool verifies_group_caches = false;  // See CoreOptions::verifies_caches.
  // Limits the entries of one range in one engine batch, so that a replica with a long replay does
  // not starve the others.
  size_t apply_entries_max = 512;
  // Limits the deleted entries that one page of a scan skips; see kv::kPagePassesMax.
  uint64_t scan_passes_max = 2000;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_STATE_STORE_OPTIONS_H_
