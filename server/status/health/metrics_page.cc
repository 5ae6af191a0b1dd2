// Defines the metrics of a store and samples them.

#include "server/status/health/metrics_page.h"

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/log/shared_log.h"
#include "kv/blob/blob_files.h"
#include "kv/engine/blob_values.h"
#include "kv/format/key.h"
#include "range/store.h"
#include "server/loop/runtime/loop_access.h"
#include "server/loop/turn/event_loop.h"
#include "server/os/clock/clock.h"
#include "server/status/health/blob_metrics.h"
#include "server/status/health/group_lag_text.h"
#include "server/status/health/subscriber_lag_text.h"
#include "server/telemetry/metrics/backup_state.h"
#include "server/telemetry/metrics/keyspace_uses.h"
#include "server/telemetry/metrics/load_text.h"

namespace rasputin::server {

void MetricsPage::AddStoreMetrics() {
  AddReplicaCounters();
  AddDiskSpace();
  AddSicknessAndDebt();
  AddBlobMetrics(runtime_->disk(), registry_);
  changes_.AddTo(registry_);
  client_leases_.AddTo(registry_);
  logs_.AddTo(registry_);
  timeseries_.AddTo(registry_);
  consensus::log::SharedLog* log = runtime_->loop()->store()->log();
  registry_->AddCounterSource("rasputin_log_syncs_total", "Syncs of the shared log.",
                              [log] { return static_cast<double>(log->stats().syncs); });
  registry_->AddCounterSource("rasputin_log_written_bytes_total",
                              "Bytes written to the shared log.",
                              [log] { return static_cast<double>(log->stats().bytes_written); });
  registry_->AddCounterSource("rasputin_log_records_total", "Records written to the shared log.",
                              [log] { return static_cast<double>(log->stats().records); });
  registry_->AddGauge("rasputin_log_segments", "Segment files of the shared log.",
                      [log] { return static_cast<double>(log->stats().segments); });
  registry_->AddGauge("rasputin_log_live_bytes", "Bytes of the shared log that are still needed.",
                      [log] { return static_cast<double>(log->stats().bytes_live); });
  registry_->AddGauge(
      "rasputin_disk_full",
      "1 while the disk is full. The store then refuses writes that add data.", [this, log] {
        const kv::Engine& engine = *runtime_->engine();
        const bool spent = engine.blob()->Room(/*for_piece=*/false) == kv::DiskRoom::kFull;
        return log->OutOfSpace() || engine.OutOfSpace() || spent ? 1.0 : 0.0;
      });
  registry_->AddGauge("rasputin_disk_stalled",
                      "1 while the disk has not completed a write of the log for half a lease.",
                      [this] { return runtime_->disk_watch().Trouble(Now()).empty() ? 0.0 : 1.0; });
  registry_->AddGauge(
      "rasputin_shard_hung",
      "1 while the event loop has been stuck for half of --lease-duration-ms or longer.",
      [this] { return runtime_->turn_watch().Trouble(Now()).empty() ? 0.0 : 1.0; });
  registry_->AddGauge("rasputin_replicas", "Replicas of this store.",
                      [this] { return static_cast<double>(replicas_.load()); });
  registry_->AddGauge("rasputin_ranges_led", "Ranges that this store leads with a valid lease.",
                      [this] { return static_cast<double>(ranges_led_.load()); });
  registry_->AddCounterSource("rasputin_directory_reads_total",
                              "Reads of the meta range that this node has made.",
                              [this] { return static_cast<double>(directory_reads_.load()); });
  registry_->AddGauge(
      "rasputin_history_bytes", "Estimated size of the replaced and deleted values in this store.",
      [this] {
        const std::string begin(1, kv::kHistorySpace);
        const std::string end(1, kv::kHistorySpace + 1);
        return static_cast<double>(runtime_->engine()->ApproximateBytes(begin, end));
      });
  registry_->AddGauge("rasputin_engine_unflushed_bytes", "State that is not flushed yet.",
                      [this] { return static_cast<double>(runtime_->engine()->UnflushedBytes()); });
}

void MetricsPage::AddSicknessAndDebt() {
  registry_->AddGauge("rasputin_sick",
                      "1 while this store is much slower than its peers or cannot write.",
                      [this] { return is_sick_ ? 1.0 : 0.0; });
  registry_->AddCounterSource("rasputin_sick_handovers_total",
                              "Handovers of leaderships that this store began because it was sick.",
                              [this] { return static_cast<double>(sick_handovers_.load()); });
  const auto debt = [this] { return runtime_->engine()->Debt(); };
  registry_->AddGauge("rasputin_debt_pressure_ratio",
                      "How far the engine is behind: above 0 writes are paced, and at 1 they stop.",
                      [debt] { return debt().pressure; });
  registry_->AddGauge("rasputin_debt_tables", "Tables in level 0, which await a compaction.",
                      [debt] { return static_cast<double>(debt().level0_tables); });
  registry_->AddGauge("rasputin_debt_bytes",
                      "Estimated bytes that compactions have yet to rewrite.",
                      [debt] { return static_cast<double>(debt().pending_bytes); });
  registry_->AddCounterSource("rasputin_debt_compacted_bytes_total",
                              "Bytes that compactions wrote.",
                              [debt] { return static_cast<double>(debt().compacted_bytes); });
  registry_->AddCounterSource(
      "rasputin_debt_paced_seconds_total",
      "Time for which this store delayed writes so that a replica's storage engine could catch up.",
      [this] { return paced_seconds_.load(); });
  registry_->AddCounterSource(
      "rasputin_copy_paced_seconds_total",
      "Time for which this store delayed writes so that a new copy of a range could catch up.",
      [this] { return copy_paced_seconds_.load(); });
  registry_->AddGauge("rasputin_debt_unapplied_entries",
                      "Committed log entries that wait for an engine that is behind.",
                      [this] { return static_cast<double>(unapplied_entries_.load()); });
}

void MetricsPage::AddDiskSpace() {
  // A file system that tells no size is reported with this one, or a larger one.
  constexpr uint64_t kNoSizeBytes = uint64_t{1} << 60;
  const kv::BlobFiles* files = runtime_->disk()->files.get();
  if (files->Space().total_bytes >= kNoSizeBytes) return;
  registry_->AddGauge("rasputin_disk_free_bytes", "Space that the store's disk has left for it.",
                      [files] { return static_cast<double>(files->Space().free_bytes); });
  registry_->AddGauge("rasputin_disk_size_bytes", "Size of the store's disk.",
                      [files] { return static_cast<double>(files->Space().total_bytes); });
}

void MetricsPage::AddReplicaCounters() {
  registry_->AddCounterSource("rasputin_lock_waits_total",
                              "Requests that began to wait for a lock at this store.",
                              [this] { return static_cast<double>(lock_waits_.load()); });
  registry_->AddCounterSource(
      "rasputin_closes_on_demand_total",
      "Log entries that a read asked for, so that no later write gets the version that it reads.",
      [this] { return static_cast<double>(closes_on_demand_.load()); });
  registry_->AddCounterSource("rasputin_follower_reads_total",
                              "Gets and pages of scans that this store answered as a follower.",
                              [this] { return static_cast<double>(follower_reads_.load()); });
  registry_->AddCounterSource("rasputin_read_jobs_total",
                              "Reads that became jobs because they needed the disk.",
                              [this] { return static_cast<double>(read_jobs_.load()); });
  registry_->AddCounterSource("rasputin_load_jobs_total",
                              "Jobs that loaded rows from the disk before a write was applied.",
                              [this] { return static_cast<double>(load_jobs_.load()); });
}

api::HttpResponse MetricsPage::Render() {
  api::HttpResponse page = RenderAll();
  page.body = used_series_.Filter(page.body);
  return page;
}

api::HttpResponse MetricsPage::RenderAll() {
  runtime_->access()->RunWithin(LoopAccess::kPageWaitMax, [this] { Sample(); });
  // The counts of lost writes survive restarts. A 0 before their first sample would make an old
  // loss look like a new one.
  if (sampled_) std::call_once(async_added_, [this] { async_.AddTo(registry_); });
  const std::lock_guard<std::mutex> lock(activity_mutex_);
  return {200, "text/plain; version=0.0.4; charset=utf-8",
          absl::StrCat(registry_->Render(), activity_text_)};
}

void MetricsPage::Sample() {
  EventLoop* loop = runtime_->loop();
  if (!loop->attached()) return;
  range::Store* store = loop->store();
  const range::ReplicaCounts counts = store->CountReplicas(ReadClocks());
  replicas_ = counts.replicas;
  ranges_led_ = counts.serving;
  const range::StoreCounters counters = store->counters();
  async_.Update(Now(), counters.early);
  sampled_ = true;
  lock_waits_ = counters.lock_waits;
  closes_on_demand_ = counters.closes_on_demand;
  follower_reads_ = counters.follower_reads;
  read_jobs_ = counters.read_jobs;
  load_jobs_ = counters.load_jobs;
  is_sick_ = range::IsSick(store->health().own.fitness);
  sick_handovers_ = counters.sick_handovers;
  paced_seconds_ = std::chrono::duration<double>(counters.paced_time).count();
  copy_paced_seconds_ = std::chrono::duration<double>(counters.copy_paced_time).count();
  unapplied_entries_ = store->health().own.pressure > 0 ? store->CountUnapplied() : 0;
  directory_reads_ = loop->front()->counters().directory_reads;
  logs_.Update(loop->front()->counters());
  client_leases_.Update(loop->front()->counters());
  timeseries_.Update(loop->front()->counters());
  changes_.Update(loop->front()->counters().subscriptions, counters.changes);
  StoreActivity activity;
  activity.total = store->TotalLoad(ReadClocks());
  activity.ranges = store->ListLoads(ReadClocks(), kRangesShown);
  activity.operations = store->ListOperations();
  std::string text = RenderActivity(activity);
  inspection::v1::StoreHealth groups;
  loop->front()->ReportLogGroups(ReadClocks(), &groups);
  text += RenderGroupLags(groups, shows_names_);
  text += RenderSubscriberLags(loop->front()->ListSubscriberLags(), shows_names_);
  const ClockReading now = ReadClocks();
  text += RenderBackups(loop->front()->ListBackups(now), now.wall_us / 1000, shows_names_);
  if (const auto keyspaces = loop->front()->ListKeyspaces(); !keyspaces.empty()) {
    text += RenderKeyspaceUses(DescribeKeyspaceUses(keyspaces, store->TakeCensus(ReadClocks())));
  }
  const std::lock_guard<std::mutex> lock(activity_mutex_);
  activity_text_ = std::move(text);
}

}  // namespace rasputin::server
