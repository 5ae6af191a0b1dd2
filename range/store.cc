// Connects the parts of a store and runs them in order. range/README.md lists the parts.

#include "range/store.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "consensus/lease/lease_table.h"
#include "kv/engine/blob_values.h"
#include "kv/engine/indexed_batch.h"
#include "kv/range_state/read_cache.h"
#include "kv/range_state/session_transfer.h"
#include "range/async/leader_only_ledger.h"
#include "range/changes/change_server.h"
#include "range/garbage/rewinder.h"
#include "range/garbage/session_sweeper.h"
#include "range/garbage/sweeper.h"
#include "range/health/health_monitor.h"
#include "range/health/step_aside.h"
#include "range/integrity/comparer.h"
#include "range/integrity/comparison_schedule.h"
#include "range/integrity/halt_healer.h"
#include "range/integrity/slice_hasher.h"
#include "range/leases/lease_driver.h"
#include "range/leases/lease_handover.h"
#include "range/leases/lease_peers.h"
#include "range/leases/lease_watcher.h"
#include "range/leases/rollback_detector.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/lifecycle/membership_checks.h"
#include "range/lifecycle/merge_waits.h"
#include "range/lifecycle/removals.h"
#include "range/lifecycle/replica_starter.h"
#include "range/lifecycle/tombstones.h"
#include "range/lifecycle/unknown_ranges.h"
#include "range/load/load_book.h"
#include "range/repair/value_repairer.h"
#include "range/replica/replica.h"
#include "range/replica/stale_locks.h"
#include "range/replica/version_clock.h"
#include "range/review/load_reviewer.h"
#include "range/review/replica_reports.h"
#include "range/snapshot/copy_pace.h"
#include "range/snapshot/incoming_snapshots.h"
#include "range/snapshot/outgoing_snapshots.h"
#include "range/snapshot/snapshot_admission.h"
#include "range/snapshot/snapshot_installer.h"
#include "range/startup/manifest.h"
#include "range/startup/store_recovery.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/turn/applier.h"
#include "range/turn/blob_gate.h"
#include "range/turn/copy_gate.h"
#include "range/turn/effect_handler.h"
#include "range/turn/group_runner.h"
#include "range/turn/log_truncator.h"
#include "range/turn/message_router.h"
#include "range/turn/pace_gate.h"
#include "range/turn/read_server.h"
#include "range/turn/replica_timers.h"
#include "range/turn/request_intake.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::log::Lsn;
using consensus::log::Recovered;
using consensus::log::SegmentDirectory;
using consensus::log::SharedLog;
using storage::v1::StoreManifest;

// Applying wakes groups again, for example to announce a commit, so a turn has several rounds. Work
// that remains after this many waits for the next turn, which is due at once.
constexpr int kRoundsMax = 8;

// No peer has to agree to what such a store serves, so a copy may have run for long [S-10].
absl::Status WarnIfQuorumAlone(const absl::Status& verdict, const ReplicaTable& replicas,
                               const Siblings& siblings) {
  if (!api::IsBecause(verdict, api::Reason::kRolledBack) ||
      api::IsBecause(verdict, api::Reason::kMayHaveServed))
    return verdict;
  for (const auto& [range, replica] : replicas.all()) {
    const auto is_local = [&](uint64_t store) {
      return StoreId(store) == replicas.store() || siblings.IsLocal(StoreId(store));
    };
    if (HasQuorumOn(replica->descriptor(), is_local))
      return absl::DataLossError(
          absl::StrCat(verdict.message(), "; ", api::PhraseOf(api::Reason::kMayHaveServed)));
  }
  return verdict;
}

}  // namespace

// Owns and connects the parts of a store. Each part uses only parts that are declared before it.
class Store::Impl {
 public:
  Impl(const StoreOptions& options, const Ports& ports, StoreManifest manifest,
       std::unique_ptr<SharedLog> opened_log, const Recovered& recovered, const ClockReading& now)
      : options(options),
        ports(Complete(ports)),
        opened_at(now),
        manifest(std::move(manifest)),
        log(std::move(opened_log)),
        witness(options, this->manifest, recovered, log.get(), ports.transport, now),
        lease_driver(options, this->manifest, recovered, log.get(), &witness, now) {
    replicas.OnDrop([this](Replica* replica) { changes.Forget(replica->range()); });
  }

  ~Impl() { ports.readers->Drain(); }

  // Supplies the ports that the caller has left out.
  Ports Complete(Ports given) {
    if (given.readers == nullptr) given.readers = &inline_readers;
    return given;
  }
  ReplicaContext MakeContext();
  absl::Status Recover(const Recovered& recovered);
  // Saves what ended leaderships have answered early, before a turn can overwrite their entries.
  absl::Status RunLeaderOnlyLedger(const ClockReading& now);
  // Removes, replaces and starts replicas, before the groups run.
  absl::Status RunLifecycle(const ClockReading& now);
  // Runs the groups and applies their entries, in turns.
  absl::Status RunRounds(const ClockReading& now);
  // Tells the pace of snapshots how log and engine fare.
  void TendPace(const ClockReading& now);
  // Judges the store, and lets leaderships go and writes in accordingly.
  void TendHealth(const ClockReading& now);

  StoreOptions options;  // Only Reconfigure changes them.
  InlineReaders inline_readers;
  const Ports ports;
  const ClockReading opened_at;
  StoreManifest manifest;  // Only Recover changes it.
  const std::unique_ptr<SharedLog> log;
  RollbackDetector witness;

  // This is the whole lease side. Everything after it belongs to the event loop side.
  LeaseDriver lease_driver;

  consensus::lease::LeaseTable leases{StoreId(manifest.store_id())};
  Siblings siblings;
  VersionClock versions{opened_at, options.clock_start_us, options.follows_fastest_clock};
  LoadBook loads{opened_at.boot, options.seed};
  kv::IndexedBatch batch{ports.engine};
  StaleLocks stale_locks{options.lock_stale_if_awaited, options.lock_stale_after, ports.engine};
  ChangeServer changes{options.changes, ports.engine,
                       [this](Completion* to, Response response) {
                         outbox.answers()->push_back({to, std::move(response)});
                       },
                       ports.readers};
  LeaderOnlyLedger early{StoreId(manifest.store_id()),
                         {options.async_window, options.async_window_bytes},
                         &ports,
                         log.get(),
                         &batch};
  kv::SessionBudget session_budget{options.session_cache_bytes};
  ReplicaTable replicas{MakeContext()};
  Outbox outbox{&witness, &replicas, manifest};

  LeasePeers peers{&replicas};
  LeaseWatcher watcher{&leases, &replicas, opened_at};
  LeaseHandover handover{options.lease_duration, &leases, &replicas};

  Tombstones tombstones{ports.engine, &batch, log.get()};
  MergeWaits merge_waits{&replicas};
  UnknownRanges unknown{options.lease_duration, &replicas, &outbox};
  MembershipChecks checks{options.lease_duration, &replicas, &outbox};
  AbsorbedRanges absorbed{ports.engine, log.get(), &replicas, &outbox};
  ReplicaStarter starter{&options, log.get(), &replicas, &outbox, &merge_waits, &unknown};
  Removals removals{options.lease_duration,
                    ports.observer,
                    &replicas,
                    &outbox,
                    &peers,
                    &tombstones,
                    &absorbed,
                    &starter,
                    &unknown};

  CopyPace pace{options.snapshot_bytes_per_second, options.snapshot_bytes_per_second_max,
                opened_at.boot};
  OutgoingSnapshots outgoing{&options, ports.engine, &batch, log.get(), &replicas,
                             &outbox,  &absorbed,    &pace,  opened_at};
  SnapshotAdmission admission{&replicas, &tombstones, &absorbed, &starter, &removals, &checks};
  SnapshotInstaller installer{&batch,  log.get(), ports.observer, &replicas,
                              &outbox, &peers,    &starter,       &removals};
  IncomingSnapshots incoming{&options,   ports.engine, &replicas, &outbox,
                             &admission, &installer,   &pace};

  MessageRouter router{log.get(), &replicas, &outbox,  &tombstones, &absorbed,
                       &removals, &checks,   &unknown, &incoming,   &outgoing};
  ReplicaTimers timers{&options, &replicas};
  LogTruncator truncator{&options,  ports.engine, log.get(), &leases,
                         &replicas, &absorbed,    &outgoing, opened_at};
  ReadServer reads{ports.clock, &replicas, &outbox};
  EffectHandler effects{ports.observer, &replicas, &peers,    &absorbed, &starter,
                        &removals,      &checks,   &incoming, &router};
  Applier applier{ports.engine, &batch,       ports.observer, &replicas,
                  &outbox,      &merge_waits, &truncator,     &effects};
  GroupRunner groups{options.lease_duration,
                     log.get(),
                     ports.observer,
                     &replicas,
                     &outbox,
                     &timers,
                     &applier,
                     &reads,
                     &truncator,
                     &outgoing};
  RequestIntake intake{ports.observer, &versions, &applier.pacer(), &replicas, &outbox};
  BlobGate gate{&options, &replicas, &intake};
  PaceGate pace_gate{&applier.pacer(), &replicas, &outbox, &gate};
  CopyGate copy_gate{&outgoing.receivers(), &outbox, &pace_gate};
  HealthMonitor monitor{options.steps_aside, lease_driver.vitals(), &siblings, &replicas.context()};
  StepAside step_aside{&replicas};
  Sweeper sweeper{&options, ports.engine, &replicas, &intake, opened_at};
  SessionSweeper session_sweeper{options.session_sweep_interval, &replicas, &intake, opened_at};
  Rewinder rewinder{options.rewinds_versions, &replicas, &intake};

  ComparisonSchedule comparisons{&options, &replicas, opened_at};
  Comparer comparer{&options, &replicas, &outbox, &intake, &comparisons};
  SliceHasher hasher{&replicas, &outbox, [this](const storage::v1::SliceDigest& digest) {
                       comparer.OnDigest(replicas.store(), digest);
                     }};
  HaltHealer healer{&replicas, &outbox, &incoming, &outgoing};
  ValueRepairer repairer{&options,
                         ports.engine,
                         &replicas,
                         &outbox,
                         &absorbed,
                         &incoming,
                         &outgoing,
                         [this](StoreId from, const storage::v1::SliceDigest& digest) {
                           comparer.OnDigest(from, digest);
                         }};

  LoadReviewer reviewer{&options, ports.engine, log.get(), &loads, &replicas};
};

ReplicaContext Store::Impl::MakeContext() {
  ReplicaContext context;
  context.store = StoreId(manifest.store_id());
  context.cluster_id = manifest.cluster_id();
  context.ports = &ports;
  context.log = log.get();
  context.leases = &leases;
  context.versions = &versions;
  context.loads = &loads;
  context.lease_duration = options.lease_duration;
  // The sequence starts above those of earlier processes, so that a replayed command is never taken
  // for a new one.
  context.next_origin_sequence = static_cast<uint64_t>(std::max<int64_t>(opened_at.wall_us, 1));
  context.apply_entries_max = options.apply_entries_max;
  context.scan_passes_max = options.scan_passes_max;
  context.empty_spans = batch.empty_spans();
  context.changes = &changes;
  context.stale_locks = &stale_locks;
  context.loader.SetWake([this](RangeId range) {
    if (Replica* replica = replicas.Find(range)) replicas.Wake(replica);
  });
  context.early = &early;
  context.slice_rows = options.slice_rows;
  context.session_budget = &session_budget;
  context.read_sets.seed = options.seed ^ context.next_origin_sequence ^ manifest.store_id() << 52;
  context.read_cache = std::make_shared<kv::ReadCache>(options.read_cache_bytes);
  context.verifies_sessions = options.verifies_sessions;
  context.history_yields = options.history_yields;
  context.lock_wait_max = options.lock_wait_max;
  context.clock_rate_error_max = options.clock_rate_error_max;
  return context;
}

absl::Status Store::Impl::Recover(const Recovered& recovered) {
  absl::Status status =
      RecordLongestPromise(ports.directory, lease_driver.promise_duration(), &manifest);
  if (status.ok()) status = kv::DeleteUnownedSessions(*ports.engine, &batch);
  if (status.ok()) status = batch.Commit();
  if (!status.ok()) return status;
  StoreRecovery recovery{ports.engine, &batch,    log.get(), ports.observer, &replicas,
                         &tombstones,  &absorbed, &starter,  &removals};
  status = recovery.Run(opened_at, manifest, recovered);
  if (status.ok()) status = early.Recover(recovered);
  if (!status.ok()) return status;
  peers.Update();
  lease_driver.SetPeers(peers.TakeIfChanged().value_or(std::vector<StoreId>()));
  return absl::OkStatus();
}

absl::Status Store::Impl::RunLeaderOnlyLedger(const ClockReading& now) {
  if (early.counters().window_bytes > 0) {
    for (Replica* replica : replicas.awake())
      replica->proposer().TendLeaderOnly(now, outbox.answers());
  }
  return early.Run(now.boot);
}

absl::Status Store::Impl::RunLifecycle(const ClockReading& now) {
  // During a stall the replicas are ahead of the engine, so their rows must not be replaced.
  if (!applier.stalled()) {
    std::vector<RangeId> removed;
    if (absl::Status status = removals.Run(now, &removed); !status.ok()) return status;
    for (const RangeId range : removed) incoming.OnLogRemoved(range);
    if (absl::Status status = incoming.InstallComplete(now, groups.durable()); !status.ok()) {
      return status;
    }
    checks.SendNotices(now);
    checks.AskPeriodically(now);
  }
  RangeId from;
  while (const std::optional<RangeId> started = starter.StartNext(now, groups.durable(), from)) {
    router.DeliverEarly(now, *started);
    from = *started;
  }
  return absl::OkStatus();
}

absl::Status Store::Impl::RunRounds(const ClockReading& now) {
  // A backlog must not hold up the clients, the messages and the leases for seconds.
  const uint64_t enough_bytes = applier.written_bytes() + WritePacer::kBytesMax;
  for (int round = 0; round < kRoundsMax; ++round) {
    if (absl::Status status = groups.RunAwake(now); !status.ok()) return status;
    absl::Status applied = applier.ApplyAll(now);
    if (ports.crashes != nullptr) ports.crashes->Leave();
    if (!applied.ok()) return applied;
    gate.Run(now);
    if (!replicas.HasAwake() || applier.written_bytes() >= enough_bytes) break;
  }
  return absl::OkStatus();
}

void Store::Impl::TendPace(const ClockReading& now) {
  if (log->HasPending() || log->IsWriting()) pace.OnUnsynced(now.boot);
  if (!pace.IsDue(now.boot)) return;
  pace.Review(now.boot, pace.IsCopying() &&
                            (applier.stalled() || replicas.context().health.own.pressure > 0));
}

void Store::Impl::TendHealth(const ClockReading& now) {
  monitor.Run(now.boot, applier.stalled());
  replicas.context().is_log_overgrown = applier.stalled() && truncator.IsLogTooLong();
  step_aside.Run(now, applier.stalled());
  copy_gate.Run(now);
  pace_gate.Run(now);
}

Store::Store(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Store::~Store() = default;

absl::StatusOr<std::unique_ptr<Store>> Store::Open(const StoreOptions& options, const Ports& ports,
                                                   const ClockReading& now) {
  absl::StatusOr<StoreManifest> manifest = LoadManifest(ports.directory);
  if (!manifest.ok()) return manifest.status();
  if (absl::Status status = ClaimOlderDirectory(ports.directory, &*manifest); !status.ok()) {
    return status;
  }
  Recovered recovered;
  auto log = OpenLog(options, *manifest, ports.directory, &recovered);
  if (!log.ok()) return log.status();
  auto impl =
      std::make_unique<Impl>(options, ports, *std::move(manifest), *std::move(log), recovered, now);
  if (absl::Status status = impl->Recover(recovered); !status.ok()) return status;
  return std::unique_ptr<Store>(new Store(std::move(impl)));
}

absl::Status Store::RunTurn(const ClockReading& now) {
  Impl& parts = *impl_;
  parts.replicas.context().turn_began = now.boot;
  parts.versions.SetMembers(parts.peers.stores());
  if (absl::Status status = parts.witness.Run(now.boot); !status.ok())
    return WarnIfQuorumAlone(status, parts.replicas, parts.siblings);
  parts.intake.ObserveClock(now);
  parts.watcher.WatchWallClock(now);
  parts.timers.WakeDue(now);
  parts.watcher.WakeEndedLeases(now);
  for (const std::unique_ptr<Job>& job : parts.ports.readers->TakeDone()) {
    if (absl::Status status = job->Finish(now); !status.ok()) return status;
  }
  if (absl::Status status = parts.RunLeaderOnlyLedger(now); !status.ok()) return status;
  if (absl::Status status = parts.RunLifecycle(now); !status.ok()) return status;
  parts.handover.AbdicateIfDue(now);
  parts.TendHealth(now);
  if (absl::Status status = parts.repairer.Run(now); !status.ok()) return status;
  parts.healer.Run(now);
  parts.comparer.Run(now);
  if (!parts.applier.stalled()) {
    parts.sweeper.Run(now);
    parts.session_sweeper.Run(now);
    parts.rewinder.Run(now);
  }
  if (absl::Status status = parts.RunRounds(now); !status.ok()) return status;
  if (absl::Status status = parts.reads.Serve(now); !status.ok()) return status;
  absl::Status served = parts.changes.Run(now, parts.versions.Now(), parts.applier.stalled());
  if (!served.ok()) return served;
  parts.TendPace(now);
  if (!parts.applier.stalled()) {
    parts.hasher.Run();
    parts.outgoing.BeginTransfers(now);
  }
  if (absl::Status status = parts.outgoing.PumpTransfers(now); !status.ok()) return status;
  parts.outbox.SendMessages();
  parts.groups.ReportEvents();
  parts.outbox.GiveAnswers();
  if (kv::BlobValues* blob = parts.ports.engine->blob()) {
    if (parts.log->OutOfSpace()) blob->SpendReserve();
    if (absl::Status status = blob->Run(now.boot.time_since_epoch()); !status.ok()) return status;
  }
  if (now.boot >= parts.truncator.NextDeadline()) return parts.truncator.Run(now);
  return absl::OkStatus();
}

Instant Store::NextDeadline() const {
  const Impl& parts = *impl_;
  if (parts.replicas.HasAwake() || parts.outbox.HasAnswers()) return Instant::min();
  if (parts.inline_readers.HasDone()) return Instant::min();
  const kv::BlobValues* blob = parts.ports.engine->blob();
  const Instant at = std::min(
      {parts.timers.NextDeadline(), parts.reads.NextDeadline(), parts.changes.NextDeadline(),
       parts.truncator.NextDeadline(), parts.watcher.NextDeadline(), parts.handover.NextDeadline(),
       parts.outgoing.NextDeadline(), parts.repairer.NextDeadline(), parts.gate.NextDeadline(),
       blob == nullptr ? Instant::max() : Instant(blob->NextRun()), parts.early.NextDeadline(),
       parts.healer.NextDeadline(), parts.comparer.NextDeadline(), parts.monitor.NextDeadline(),
       parts.step_aside.NextDeadline(), parts.pace_gate.NextDeadline(),
       parts.copy_gate.NextDeadline()});
  if (parts.applier.stalled()) return std::min(at, parts.applier.pacer().retry_at());
  return std::min({at, parts.removals.NextDeadline(), parts.checks.NextDeadline(),
                   parts.sweeper.NextDeadline(), parts.rewinder.NextDeadline(),
                   parts.session_sweeper.NextDeadline(), parts.applier.NextDeadline(),
                   parts.incoming.NextDeadline(parts.groups.durable())});
}

StoreCounters Store::counters() const {
  StoreCounters counters;
  counters.rows_swept = impl_->sweeper.rows_swept();
  counters.snapshots_begun = impl_->outgoing.begun_count();
  counters.snapshots_sent = impl_->outgoing.sent_count();
  counters.snapshot_bytes_sent = impl_->outgoing.bytes_sent();
  counters.snapshot_bytes_staged = impl_->incoming.bytes_staged();
  counters.snapshots_installed = impl_->installer.installed_count();
  counters.replicas_removed = impl_->removals.removed_count();
  if (const auto* blob = impl_->ports.engine->blob())
    counters.damaged_values_found = blob->damaged_total();
  const ReplicaContext& context = impl_->replicas.context();
  counters.lock_waits = context.lock_waits.begun;
  counters.locks_met_when_applied = context.locks_met_when_applied;
  counters.closes_on_demand = context.closes_on_demand;
  counters.follower_reads = context.follower_reads;
  counters.read_jobs = context.read_jobs.started_count();
  counters.load_jobs = context.loader.started_count();
  counters.sick_handovers = impl_->step_aside.begun_count();
  counters.paced_time = impl_->pace_gate.paced_time();
  counters.copy_paced_time = impl_->copy_gate.paced_time();
  counters.changes = impl_->changes.counters();
  counters.early = impl_->early.counters();
  if (counters.early.window_bytes > 0) {
    for (const auto& [range, replica] : impl_->replicas.all()) {
      counters.early.window_since =
          std::min(counters.early.window_since, replica->proposer().LeaderOnlySince());
    }
  }
  return counters;
}

uint64_t Store::CountUnapplied() const {
  uint64_t entries = 0;
  for (const auto& [range, replica] : impl_->replicas.all()) {
    if (!replica->started()) continue;
    const consensus::Core& core = replica->group().core();
    entries += core.commit_index().value() - core.applied_index().value();
  }
  return entries;
}

std::vector<ReplicaStatus> Store::ListReplicas(const ClockReading& now) const {
  std::vector<ReplicaStatus> out;
  for (const auto& [range, replica] : impl_->replicas.all()) out.push_back(StatusOf(*replica, now));
  return out;
}

std::optional<ReplicaStatus> Store::DescribeReplica(const ClockReading& now, RangeId range) const {
  const Replica* replica = impl_->replicas.Find(range);
  if (replica == nullptr) return std::nullopt;
  return StatusOf(*replica, now);
}

void Store::OnDirectReads(const ClockReading& now, const DirectReadLoad& load) {
  if (load.reads == 0 || !impl_->replicas.Leads(load.range)) return;
  Replica* replica = impl_->replicas.Find(load.range);
  DirectReadWork work;
  // The range may have been split since.
  if (Contains(replica->descriptor(), load.full_key)) work.key = load.full_key;
  work.end_key = load.end_key;
  work.collection_type = replica->descriptor().collection_type();
  work.reads = static_cast<uint32_t>(load.reads);
  work.bytes = load.answer_bytes;
  work.cpu = load.time;
  work.latency = load.time / static_cast<int64_t>(load.reads);
  impl_->loads.OnDirectReads(now.boot, load.range, work, &replica->load());
}

uint64_t Store::ShownDirectly(uint64_t keyspace) const {
  const auto& shown = impl_->replicas.context().shown_directly;
  const auto found = shown.find(keyspace);
  return found == shown.end() ? 0 : found->second->load();
}

uint64_t Store::ClockVersion(const ClockReading& now) {
  impl_->intake.ObserveClock(now);
  return impl_->versions.Now();
}

std::vector<StaleLock> Store::TakeStaleLocks(const ClockReading& now) {
  const ReplicaTable& replicas = impl_->replicas;
  return impl_->stale_locks.Take(now.boot, impl_->versions.Now(), [&replicas](RangeId range) {
    return replicas.Leads(range) ? replicas.Find(range)->scope().locks : nullptr;
  });
}

Instant Store::StaleLocksDue() const { return impl_->stale_locks.due(); }

// Each remaining call belongs to one part.

absl::Status Store::Bootstrap(SegmentDirectory* directory, const StoreManifest& manifest) {
  return CreateManifest(directory, manifest);
}
absl::StatusOr<StoreManifest> Store::ReadManifest(SegmentDirectory* directory) {
  return LoadManifest(directory);
}
absl::Status Store::ForgetStores(SegmentDirectory* directory, const std::vector<StoreId>& stores) {
  return AddForgottenStores(directory, stores);
}
void Store::Step(const ClockReading& now, std::vector<consensus::Message> messages) {
  impl_->witness.Admit(&messages);
  impl_->repairer.TakeMessages(&messages);
  impl_->router.Step(now, std::move(messages));
}
void Store::Submit(const ClockReading& now, Request request) {
  if (request.operation == kv::Operation::kComparisonRead)
    return impl_->comparer.Submit(now, std::move(request));
  if (!impl_->handover.closed()) return impl_->copy_gate.Submit(now, std::move(request));
  Response response;
  response.outcome = Outcome::kNotLeader;
  response.message = "the node of the range is stopping: try again when it is back; not executed";
  impl_->outbox.answers()->push_back({request.completion, std::move(response)});
}
void Store::OnLeaseUpdates(const ClockReading& now,
                           std::vector<consensus::lease::LeaseUpdate> updates) {
  if (impl_->watcher.OnUpdates(now, updates)) impl_->timers.OnContactGained();
  impl_->reads.OnLeasesChanged(now);
}
void Store::OnPeerClock(StoreId peer, Instant received, uint64_t wall_us) {
  impl_->versions.OnPeer(peer, received, wall_us);
}
void Store::OnTransfer(const ClockReading& now, StoreId peer,
                       const consensus::wire::Transfer& transfer) {
  using consensus::wire::Cargo;
  impl_->monitor.OnLinkFull(now.boot);
  const auto sends = [&](Cargo cargo) { return !transfer.is_incoming && transfer.cargo == cargo; };
  const auto gets = [&](Cargo cargo) { return transfer.is_incoming && transfer.cargo == cargo; };
  if (sends(Cargo::kSnapshotChunk)) impl_->outgoing.OnChunkAdvanced(now, transfer.range, peer);
  if (gets(Cargo::kRepair)) impl_->repairer.OnAnswerAdvanced(now);
  if (!sends(Cargo::kEntries) && !gets(Cargo::kPulledEntries)) return;
  Replica* replica = impl_->replicas.Find(transfer.range);
  if (replica == nullptr || !replica->started()) return;
  replica->group().core().OnEntriesAdvanced(now, peer);
  impl_->replicas.Wake(replica);
}
void Store::SetStores(const std::vector<type::v1::StoreDescriptor>& stores) {
  impl_->siblings = Siblings(impl_->replicas.store(), stores);
  impl_->versions.SetSiblings(impl_->siblings);
  impl_->witness.SetSiblings(impl_->siblings);
  std::vector<StoreId> remote;
  const auto& lost = impl_->manifest.forgotten_store_ids();
  for (const type::v1::StoreDescriptor& store : stores) {
    const StoreId id(store.store_id());
    if (!impl_->siblings.IsLocal(id) && std::count(lost.begin(), lost.end(), id.value()) == 0)
      remote.push_back(id);
  }
  std::sort(remote.begin(), remote.end());
  impl_->peers.SetRemoteStores(std::move(remote));
}
void Store::ForceCommit(const ClockReading& now, RangeId range, consensus::LogPosition position) {
  Replica* replica = impl_->replicas.Find(range);
  CHECK(replica != nullptr && replica->started()) << "range " << range;
  replica->state().is_being_revived = true;
  replica->group().core().LearnCommitted(now, position);
  impl_->replicas.Wake(replica);
}
void Store::Reconfigure(const StoreOptions& options) {
  impl_->options.split = options.split;
  impl_->options.compare_interval = options.compare_interval;
  impl_->replicas.context().history_yields = options.history_yields;
}
bool Store::LacksValues() const {
  const auto& damaged = impl_->replicas.damaged().values();
  kv::BlobValues* blob = impl_->ports.engine->blob();
  if (blob == nullptr) return false;
  if (blob->SeeksMissing() || blob->ListDamaged().size() > damaged.size()) return true;
  return std::any_of(damaged.begin(), damaged.end(),
                     [](const auto& one) { return !one.second.lost; });
}
const Siblings& Store::siblings() const { return impl_->siblings; }
void Store::OnLogDurable(const ClockReading& now, Lsn durable) {
  impl_->pace.OnSynced(now.boot);
  impl_->groups.OnLogDurable(now, durable);
}
void Store::BeginShutdown(const ClockReading& now) {
  impl_->early.BeginShutdown();
  impl_->handover.BeginShutdown(now);
}
void Store::RefuseRequests() {
  impl_->handover.Close();
  impl_->copy_gate.Clear();
  impl_->pace_gate.Clear();
  if (impl_->witness.Save()) impl_->log->AppendDiskProbe();
}
bool Store::IsHandingOver() const { return impl_->handover.IsUnderWay(); }
bool Store::IsStopping() const { return impl_->handover.stopping(); }
bool Store::LeadsAny() const { return impl_->replicas.LeadsAny(); }
absl::Status Store::TransferLease(const ClockReading& now, RangeId range, StoreId target) {
  return impl_->handover.TransferLease(now, range, target);
}
absl::Status Store::ChangeReplicas(const ClockReading& now, RangeId range, Generation generation,
                                   const ReplicaChange& change, Completion* completion) {
  return impl_->intake.ChangeReplicas(now, range, generation, change, completion);
}
std::optional<storage::v1::AbsorbedRange> Store::FindAbsorbed(RangeId range) const {
  return impl_->absorbed.Find(range);
}
std::vector<RangeReview> Store::ReviewRanges(const ClockReading& now, const ReviewOptions& options,
                                             bool* more) {
  return impl_->reviewer.ReviewRanges(now, options, more);
}
std::optional<RangeReview> Store::DescribeLoad(const ClockReading& now, RangeId range,
                                               bool briefly) {
  return impl_->reviewer.DescribeLoad(now, range, briefly);
}
void Store::CarryLoad(const ClockReading& now, const RangeDescriptor& merged,
                      const type::v1::RangeLoad& before) {
  impl_->reviewer.CarryLoad(now, merged, before);
}
std::vector<type::v1::RangeLoad> Store::ListLoads(const ClockReading& now, size_t max) {
  return impl_->reviewer.ListLoads(now, max);
}
std::vector<RangeTally>* Store::Tallies() { return &impl_->loads.tallies(); }
type::v1::RangeLoad Store::TotalLoad(const ClockReading& now) {
  return impl_->reviewer.TotalLoad(now);
}
std::vector<type::v1::OperationLoad> Store::ListOperations() const {
  return impl_->loads.histograms().Export();
}
void Store::OnTurnCpu(const ClockReading& now, consensus::Duration cpu) {
  impl_->reviewer.OnTurnCpu(now, cpu);
  impl_->monitor.OnTurnCpu(cpu);
  impl_->pace.OnTurn(impl_->ports.clock->Now().boot - now.boot);
}
std::optional<std::vector<StoreId>> Store::TakeLeasePeers() { return impl_->peers.TakeIfChanged(); }
bool Store::SharesRangeWith(StoreId store) const { return impl_->peers.SharesRangeWith(store); }
std::vector<LedRange> Store::ListLed(const ClockReading& now) const {
  return ListLedRanges(impl_->replicas, now);
}
CopyReport Store::ReportCopies(const ClockReading& now) const {
  return {impl_->outgoing.receivers().ListAdvancing(now.boot), impl_->incoming.ListRefused(now)};
}
std::vector<StoreId> Store::ListSupporting(const ClockReading& now) const {
  return impl_->watcher.ListSupporting(now);
}
ReplicaCounts Store::CountReplicas(const ClockReading& now) const {
  return CountsOf(impl_->replicas, now);
}
Census Store::TakeCensus(const ClockReading& now) const {
  Census census = CensusOf(impl_->replicas, now);
  impl_->comparisons.AddTo(&census);
  return census;
}
const Health& Store::health() const { return impl_->replicas.context().health; }
const StoreManifest& Store::manifest() const { return impl_->manifest; }
void Store::SetLeasePeers(const std::vector<StoreId>& peers) {
  impl_->lease_driver.SetPeers(peers);
}
void Store::LeaseTick(const ClockReading& now) { impl_->lease_driver.Tick(now); }
void Store::LeaseStep(const ClockReading& now, const consensus::lease::LeaseMessage& message) {
  impl_->lease_driver.Step(now, message);
}
void Store::LeaseHearStranger(const ClockReading& now,
                              const consensus::lease::LeaseMessage& message) {
  impl_->lease_driver.HearUnknownStore(now, message);
}
void Store::SetLeaseConnected(const ClockReading& now, StoreId peer, bool is_connected) {
  impl_->lease_driver.SetConnected(now, peer, is_connected);
}
void Store::SetLeaseLoopBusySince(std::optional<Instant> since) {
  impl_->lease_driver.SetLoopBusySince(since);
}
Store::LeaseWithdrawal Store::LeaseWithdraw(const ClockReading& now, StoreId peer) {
  return impl_->lease_driver.Withdraw(now, peer);
}
bool Store::LeaseLogDurable(const ClockReading& now, const consensus::DualInstant& started,
                            Lsn durable) {
  return impl_->lease_driver.OnLogDurable(now, started, durable);
}
Store::LeaseOutput Store::TakeLeaseOutput() { return impl_->lease_driver.TakeOutput(); }
Instant Store::NextLeaseDeadline() const { return impl_->lease_driver.NextDeadline(); }
std::string Store::DescribeRollback() const { return impl_->witness.DescribeRefusal(); }
SharedLog* Store::log() { return impl_->log.get(); }

}  // namespace rasputin::range
