// Implements how the threads of store_runtime.h start, wake each other and stop.

#include "server/loop/runtime/store_runtime.h"

#include <glog/logging.h>

#include <chrono>
#include <cmath>
#include <cstdint>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "consensus/log/segment_set.h"
#include "server/loop/runtime/executor_count.h"
#include "server/loop/runtime/flag_options.h"
#include "server/net/peer/damaged_messages.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

// A store with little data has no reserve of its own, so the closed log gives a part of its reserve
// for opening the engine. One file stays for elections. Returns false if none could be removed.
bool GiveUpSpare(consensus::log::SegmentDirectory* log) {
  std::vector<std::string> spares = log->List().value_or(std::vector<std::string>());
  std::erase_if(spares, [](const std::string& name) {
    uint64_t number = 0;
    return !consensus::log::ParseSpareName(name, &number);
  });
  return spares.size() > 1 && log->Remove(spares.back()).ok();
}

}  // namespace

StoreRuntime::StoreRuntime(const Flags& flags, MetricsRegistry* registry, EventLoop::Fatal fatal)
    : storage_dir_(flags.storage_dir),
      fatal_(std::move(fatal)),
      recorder_(registry),
      disk_watch_(flags.storage_dir, std::chrono::milliseconds(flags.lease_duration_ms) / 2),
      turn_watch_(flags.storage_dir, std::chrono::milliseconds(flags.lease_duration_ms) / 2),
      readers_(static_cast<size_t>(std::ceil(UsableCores())), [this] { executor_.Wake(); }),
      loop_(registry, &recorder_, fatal_),
      executor_(&loop_),
      access_(&loop_),
      lease_thread_(LeasePorts(), LeaseRulesOf(flags)) {
  AddPoolMetrics(registry);
  registry->AddCounterSource("rasputin_peer_messages_damaged_total",
                             "Messages of other nodes that did not match their checksums.",
                             [] { return CountedDamagedMessages().count; });
}

void StoreRuntime::AddPoolMetrics(MetricsRegistry* registry) const {
  registry->AddCounterSource("rasputin_jobs_total",
                             "Jobs that have run beside the event loop, such as scans and reads "
                             "from the disk.",
                             [this] { return readers_.counts().ended; });
  constexpr char kJobsHelp[] = "Jobs that wait for a thread or are running.";
  registry->AddGauge(
      "rasputin_jobs_under_way", kJobsHelp, [this] { return readers_.counts().queued; },
      "state=\"queued\"");
  registry->AddGauge(
      "rasputin_jobs_under_way", kJobsHelp, [this] { return readers_.counts().running; },
      "state=\"running\"");
  registry->AddCounterSource("rasputin_worker_tasks_total",
                             "Always 0. It remains for dashboards that name it.",
                             [] { return uint64_t{0}; });
}

LeaseThread::Ports StoreRuntime::LeasePorts() {
  LeaseThread::Ports ports;
  ports.recorder = &recorder_;
  ports.updates = [this](std::vector<consensus::lease::LeaseUpdate> updates) {
    loop_.PostLeaseUpdates(std::move(updates));
    executor_.Wake();
  };
  ports.peer_clock = [this](StoreId peer, consensus::Instant received, uint64_t wall_us) {
    loop_.PostPeerClock(peer, received, wall_us);
  };
  ports.wake_log_writer = [this] { log_writer_->Wake(); };
  ports.loop_busy_since = [this](consensus::Instant now) { return executor_.BusySince(now); };
  ports.every_period = [this] {
    const consensus::Instant now = Now();
    disk_watch_.Look(now);
    turn_watch_.Look(now, executor_.BusySince(now));
  };
  return ports;
}

void StoreRuntime::StartThreads(const std::vector<EventQueue*>& client_queues,
                                EventQueue* peer_queue) {
  executor_.Start(client_queues);
  lease_thread_.Start(peer_queue);
}

absl::StatusOr<std::unique_ptr<range::Store>> StoreRuntime::Open(
    const kv::RocksOptions& rocks, const kv::BlobOptions& blob, const range::StoreOptions& options,
    consensus::log::SegmentDirectory* log, range::CrashJournal* crashes) {
  kv::RocksOptions timed = rocks;
  timed.on_written = [this](std::chrono::nanoseconds took) { engine_writes_.Record(took); };
  absl::StatusOr<std::unique_ptr<DiskEngine>> disk = OpenDiskEngine(timed, blob);
  while (absl::IsResourceExhausted(disk.status()) && GiveUpSpare(log)) {
    disk = OpenDiskEngine(timed, blob);
  }
  if (!disk.ok()) return disk.status();
  disk_ = *std::move(disk);

  range::Ports ports;
  ports.directory = log;
  ports.engine = engine();
  ports.transport = &loop_;
  ports.observer = &loop_;
  ports.clock = &loop_;
  ports.readers = &readers_;
  ports.crashes = crashes;
  ports.evidence = &evidence_;
  absl::StatusOr<std::unique_ptr<range::Store>> opened =
      range::Store::Open(options, ports, ReadClocks());
  if (opened.ok()) return opened;
  if (absl::IsResourceExhausted(opened.status()) && disk_->files->ReserveBytes() > 0) {
    kv::BlobOptions spent = blob;
    spent.reserve_spent_bytes = disk_->files->ReserveBytes();
    disk_->files->SetReserve(0, 0);
    disk_.reset();
    if (blob.reserve_spent_bytes == 0) return Open(rocks, spent, options, log, crashes);
  }
  // The engine holds the lock of its folder, which the next attempt needs.
  disk_.reset();
  return absl::Status(opened.status().code(), absl::StrCat("--storage-dir ", storage_dir_, ": ",
                                                           opened.status().message()));
}

void StoreRuntime::Attach(std::unique_ptr<range::Store> store, const FrontOptions& front,
                          PeerLinks::Initial peers, EventLoop::Hooks hooks,
                          const std::function<void()>& attached) {
  range::Store* const lease_side = store.get();
  const VersionPort* const versions = hooks.versions;
  LogWriter::Sink sink;
  sink.durable = [this](const consensus::DualInstant& started, consensus::log::Lsn durable) {
    OnLogDurable(started, durable);
  };
  sink.failed = fatal_;
  log_writer_ = std::make_unique<LogWriter>(store->log(), &disk_watch_, std::move(sink));
  hooks.wake_log_writer = [this] { log_writer_->Wake(); };
  hooks.lease_peers = [this](const std::vector<StoreId>& stores) {
    lease_thread_.SetLeasePeers(stores);
  };
  access_.Run([&] {
    loop_.Attach(std::move(store), front, std::move(peers.links), std::move(hooks));
    // The first turn may replay a change of members, and tells the lease thread of it only once.
    lease_thread_.Attach(lease_side, peers.lease_peers, versions);
    attached();
  });
  disk_->files->OnLoaded([this] { loop_.RunIfFree(); });
}

// If the event loop is free, the log writer runs the turn after a sync and writes its output, which
// saves a switch to an executor. Otherwise the thread that is inside the event loop runs it.
void StoreRuntime::OnLogDurable(const consensus::DualInstant& started,
                                consensus::log::Lsn durable) {
  lease_thread_.OnLogDurable(started, durable);
  loop_.PostDurable(durable);
  loop_.RunIfFree();
}

void StoreRuntime::HandOverLeaderships(consensus::Duration timeout,
                                       const std::function<void()>& before) {
  const consensus::Instant deadline = Now() + timeout;
  access_.Run([&] {
    before();
    loop_.BeginShutdown();
  });
  if (AwaitHandover(deadline)) return;
  LOG(WARNING) << "No other store took over in time, so this one gives its leaderships up. "
                  "event=handover-incomplete";
}

void StoreRuntime::FinishWrites(consensus::Duration timeout) {
  const consensus::Instant deadline = Now() + timeout;
  access_.Run([this] { loop_.RefuseRequests(); });
  // Answers reach other nodes over other connections than those that close next. A node that saw
  // the close first would call the outcome unknown.
  constexpr auto kAnswerHeadStart = std::chrono::milliseconds(100);
  if (AwaitHandover(deadline)) return std::this_thread::sleep_for(kAnswerHeadStart);
  LOG(WARNING)
      << "Writes to ranges with one replica were not durable within --shutdown-timeout-ms, "
         "so their outcome is unknown. event=calls-cut-off";
}

bool StoreRuntime::AwaitHandover(consensus::Instant deadline) {
  while (loop_.hands_over() && Now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
    access_.Run([] {});
  }
  return !loop_.hands_over();
}

void StoreRuntime::Stop() {
  if (disk_ != nullptr) disk_->files->OnLoaded(nullptr);
  lease_thread_.Stop();
  executor_.Stop();
  if (log_writer_ != nullptr) log_writer_->Stop();
  loop_.Run([this] { loop_.Detach(); });
}

std::string StoreRuntime::Trouble() const {
  const std::string trouble = disk_watch_.Trouble(Now());
  return trouble.empty() ? turn_watch_.Trouble(Now()) : trouble;
}

}  // namespace rasputin::server
