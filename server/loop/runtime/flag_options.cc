// Copies each flag to the option that it sets.

#include "server/loop/runtime/flag_options.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <chrono>
#include <cstring>

#include "api/identity/token.h"
#include "consensus/core/types.h"
#include "kv/format/key.h"
#include "range/load/split_rules.h"
#include "server/loop/runtime/executor_count.h"
#include "server/loop/runtime/memory_options.h"
#include "server/net/accept/descriptor_limit.h"
#include "server/os/flags/cluster_flags.h"
#include "server/os/processor/processor_gauge.h"

namespace rasputin::server {
namespace {

// The front end reads the list of stores and the range directory at these intervals.
constexpr consensus::Duration kStoresPeriod = std::chrono::seconds(10);
constexpr consensus::Duration kDirectoryPeriod = std::chrono::seconds(1);

HistoryOptions HistoryOptionsOf(const Flags& flags) {
  HistoryOptions history;
  history.subscription_hold = std::chrono::seconds(flags.subscription_hold_seconds);
  history.snapshot_hold = std::min(history.snapshot_hold, history.subscription_hold);
  history.hold_age_max = std::chrono::seconds(flags.history_age_max_seconds);
  // Renewals move the checkpoints of an idle subscription, which must not grow too old between
  // them.
  history.renewal_period =
      std::min({history.renewal_period, history.subscription_hold / 3, history.hold_age_max / 3});
  history.retention_period = kStoresPeriod;
  history.clock_distance_max = std::chrono::microseconds(flags.clock_distance_max_us);
  history.permit_duration = std::chrono::milliseconds(flags.lease_duration_ms);
  return history;
}

AutopilotOptions AutopilotOptionsOf(const Flags& flags) {
  AutopilotOptions options;
  options.enabled = flags.autopilot;
  options.splits_max = static_cast<uint32_t>(flags.autopilot_splits_max);
  options.merges_max = static_cast<uint32_t>(flags.autopilot_merges_max);
  options.merge_rules.split_series = flags.split_series;
  if (flags.merge_age_seconds != 0) {
    options.merge_rules.age_min = std::chrono::seconds(flags.merge_age_seconds);
    options.merge_rules.relief_age_min = options.merge_rules.age_min;
  }
  options.merge_rules.observed_min =
      std::min(options.merge_rules.observed_min, options.merge_rules.age_min);
  return options;
}

range::SplitRules SplitRulesOf(const Flags& flags) {
  range::SplitRules rules;
  rules.size_bytes = flags.split_size_bytes;
  rules.size_max_bytes = flags.split_size_max_bytes;
  rules.small_size_bytes = flags.split_small_size_bytes;
  rules.series = flags.split_series;
  rules.requests_per_second = flags.split_requests_per_second;
  rules.cpu_millicores = flags.split_cpu_millicores;
  rules.read_bytes_per_second = flags.split_read_bytes_per_second;
  rules.written_bytes_per_second = flags.split_written_bytes_per_second;
  rules.sustained = std::chrono::seconds(flags.split_sustained_seconds);
  rules.pause = std::chrono::seconds(flags.split_pause_seconds);
  return rules;
}

FairOptions FairOptionsOf(const Flags& flags) {
  FairOptions fair;
  fair.range_requests_max = flags.range_requests_max;
  fair.range_bytes_max = flags.range_request_bytes_max;
  fair.collection_requests_max = flags.collection_requests_max;
  fair.collection_bytes_max = flags.collection_request_bytes_max;
  fair.node_requests_max = flags.node_requests_max;
  fair.node_bytes_max = flags.node_request_bytes_max;
  fair.wait_max = std::chrono::milliseconds(flags.queue_wait_ms_max);
  return fair;
}

void SetPlacement(const Flags& flags, FrontOptions* front) {
  front->placement = flags.placement;
  range::PlacementRules& rules = front->placement_rules;
  rules.spreads_load = flags.split_requests_per_second != 0 || flags.split_cpu_millicores != 0 ||
                       flags.split_read_bytes_per_second != 0 ||
                       flags.split_written_bytes_per_second != 0;
  rules.replication_factor = static_cast<uint32_t>(flags.first_replicas);
  rules.store_dead_after =
      std::chrono::seconds(static_cast<int64_t>(flags.store_dead_after_seconds));
  rules.store_suspect_after = std::min(rules.store_suspect_after, rules.store_dead_after);
  rules.moves_max = static_cast<uint32_t>(flags.moves_max);
  rules.moves_in_max = static_cast<uint32_t>(flags.moves_per_store_max);
  rules.moves_out_max = static_cast<uint32_t>(flags.moves_per_store_max);
  rules.transfers_max = static_cast<uint32_t>(flags.transfers_max);
}

// These may change while the node runs.
void SetClusterOptions(const Flags& flags, FrontOptions* front) {
  front->history = HistoryOptionsOf(flags);
  front->timeseries.metric_series_max = flags.metric_series_max;
  // A lane of a journal is never split, and has up to two runs.
  front->timeseries.run_bytes_max =
      std::min(TimeseriesOptions().run_bytes_max, flags.split_size_bytes / 2);
  front->logs.stall_duration = std::chrono::seconds(flags.group_stall_seconds);
  front->objects.upload_duration = std::chrono::seconds(flags.object_upload_seconds);
  front->autopilot = AutopilotOptionsOf(flags);
  SetPlacement(flags, front);
}

// The kernel answers from memory, so this may be called inside the event loop.
DiskSpace ReadDiskSpace(const std::string& path) {
  struct statvfs about;
  DiskSpace space;
  if (statvfs(path.c_str(), &about) != 0) return space;
  space.capacity_bytes = uint64_t{about.f_blocks} * about.f_frsize;
  space.available_bytes = uint64_t{about.f_bavail} * about.f_frsize;
  return space;
}

void SetPermissions(const Flags& flags, FrontOptions* front) {
  // A node in plaintext keeps its copy only for the day on which it is secured.
  if (!flags.is_secured()) front->permissions_period = std::chrono::minutes(1);
  if (flags.permissions_age_max_seconds > 0) {
    const std::chrono::seconds age_max(std::min<uint64_t>(flags.permissions_age_max_seconds, 3600));
    front->permissions_period = std::min(front->permissions_period, Duration(age_max) / 4);
  }
  front->secret_number = [] {
    uint64_t number = 0;
    std::memcpy(&number, api::SecureRandomBytes(sizeof number).data(), sizeof number);
    return number;
  };
  front->fresh_token = [] {
    const api::NewToken token = api::MakeToken(api::SecureRandomBytes(api::kTokenRandomBytes));
    return FreshToken{token.text, token.id, token.secret_hash};
  };
}

}  // namespace

kv::RocksOptions RocksOptionsOf(const Flags& flags, const std::string& state_path) {
  kv::RocksOptions rocks;
  rocks.path = state_path;
  rocks.block_cache_bytes = flags.block_cache_bytes;
  rocks.cached_space = kv::kDataSpace;
  rocks.table_bytes = flags.table_bytes;
  rocks.open_tables_max = OpenTablesMax(RaiseDescriptorLimit());
  rocks.memtable_bytes = MemtableBytes(flags);
  // Each thread has buffers, which a small memory on a large machine could not hold.
  const uint64_t affordable = flags.memory_bytes >> 28;
  const uint64_t threads =
      flags.compaction_threads != 0
          ? flags.compaction_threads
          : std::max<uint64_t>(std::min(static_cast<uint64_t>(UsableCores() / 2), affordable), 2);
  rocks.compaction_threads = static_cast<int>(threads);
  rocks.subcompactions = static_cast<uint32_t>(std::clamp<uint64_t>(threads / 2, 1, 8));
  return rocks;
}

kv::BlobOptions BlobOptionsOf(const Flags& flags) {
  kv::BlobOptions blob;
  if (flags.bulk_free_bytes_min != Flags().bulk_free_bytes_min)
    blob.free_bytes_min = flags.bulk_free_bytes_min;
  blob.reserve_bytes_max = flags.bulk_reserve_bytes;
  FitToMemory(flags.memory_bytes, &blob);
  return blob;
}

range::StoreOptions StoreOptionsOf(const Flags& flags, uint64_t seed) {
  range::StoreOptions options;
  options.lease_duration = std::chrono::milliseconds(flags.lease_duration_ms);
  options.fast_failover = !flags.is_lease_duration_given;
  options.clock_rate_error_max = flags.clock_rate_error_max;
  options.expects_peers = !flags.single_node;
  options.seed = seed;
  options.log_segment_bytes = flags.log_segment_bytes;
  options.log_reserve_bytes = flags.log_reserve_bytes;
  options.log_cache_bytes = flags.log_cache_bytes;
  options.changes.ring_bytes = flags.change_ring_bytes;
  options.flush_bytes = flags.flush_bytes;
  if (flags.flush_bytes == Flags().flush_bytes) {
    options.flush_bytes = std::max(flags.flush_bytes, MemtableBytes(flags) / 3 * 2);
  }
  options.steps_aside = flags.step_aside;
  options.history_yields = flags.history_yields;
  options.async_window = std::chrono::milliseconds(flags.async_window_ms);
  options.bulk_beside_keys_bytes = flags.object_piece_bytes;
  options.async_window_bytes = flags.async_window_bytes;
  options.log_live_bytes_max = flags.log_live_bytes_max;
  // That flag is fitted to the memory of one entry in 320 bytes. Unflushed entries need a part.
  options.log_kept_entries_max = flags.log_live_bytes_max / 512;
  options.snapshot_bytes_per_second_max = flags.copy_bytes_per_second_max;
  options.compare_interval = std::chrono::seconds(flags.compare_interval_seconds);
  options.compare_bytes_per_second = flags.compare_bytes_per_second;
  options.split = SplitRulesOf(flags);
  FitToMemory(flags.memory_bytes, &options);
  return options;
}

FrontOptions FrontOptionsOf(const Flags& flags, uint64_t seed) {
  FrontOptions front;
  front.seed = seed;
  front.fair = FairOptionsOf(flags);
  front.stores_period = kStoresPeriod;
  front.backups_period = std::chrono::seconds(1);
  front.directory_period = kDirectoryPeriod;
  front.upgrade.period = kStoresPeriod;
  front.upgrade.finish_after = std::chrono::seconds(flags.finish_upgrade_after_seconds);
  front.objects.piece_bytes = static_cast<uint32_t>(flags.object_piece_bytes);
  front.etcd_answers_bytes_max = flags.client_memory_bytes / 2;
  front.objects.memory_bytes = flags.object_memory_bytes;
  front.objects.keep_free_bytes_min = 2 * flags.bulk_free_bytes_min + flags.bulk_reserve_bytes;
  SetClusterOptions(flags, &front);
  SetPermissions(flags, &front);
  FitToMemory(flags.memory_bytes, &front);
  front.disk_space = [path = flags.storage_dir] { return ReadDiskSpace(path); };
  front.processor_load = [gauge = ProcessorGauge()](consensus::Instant now) mutable {
    return gauge.Measure(now);
  };
  return front;
}

SettingsOptions SettingsOptionsOf(const Flags& flags, range::Store* store) {
  const auto apply = [flags, store](const SettingValues& settings, FrontOptions* front) {
    const Flags in_force = WithSettings(flags, settings);
    SetClusterOptions(in_force, front);
    FitToMemory(flags.memory_bytes, front);
    store->Reconfigure(StoreOptionsOf(in_force, /*seed=*/0));
  };
  return {SettingsOf(flags), ParseSetting, apply};
}

LeaseRules LeaseRulesOf(const Flags& flags) {
  return MakeLeaseRules(std::chrono::milliseconds(flags.lease_duration_ms),
                        flags.clock_rate_error_max);
}

}  // namespace rasputin::server
