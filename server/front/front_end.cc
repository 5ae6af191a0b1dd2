// Puts the parts of the front end together; see front_end.h.
//
// This file lists the parts, hands calls and events to them, and runs them until none has work
// left. rpc_table.cc says which part serves which call.

#include "server/front/front_end.h"

#include <glog/logging.h>

#include <algorithm>
#include <array>
#include <functional>
#include <set>
#include <utility>

#include "api/route/router.h"
#include "server/front/access/prefixes.h"
#include "server/front/admission/admission.h"
#include "server/front/autopilot/autopilot.h"
#include "server/front/autopilot/backup_watch.h"
#include "server/front/autopilot/collection_watch.h"
#include "server/front/autopilot/decision_log.h"
#include "server/front/autopilot/fence_watch.h"
#include "server/front/autopilot/headroom_watch.h"
#include "server/front/autopilot/placement_controller.h"
#include "server/front/autopilot/quota_watch.h"
#include "server/front/autopilot/settings_keeper.h"
#include "server/front/autopilot/subscriber_watch.h"
#include "server/front/calls/call_deadline.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/inner_calls.h"
#include "server/front/calls/items.h"
#include "server/front/calls/upkeep.h"
#include "server/front/client_leases/lease_ranges.h"
#include "server/front/client_leases/lease_reaper.h"
#include "server/front/client_leases/lease_sweeper.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/descriptor_publisher.h"
#include "server/front/directory/directory_follower.h"
#include "server/front/directory/meta_client.h"
#include "server/front/directory/permissions_follower.h"
#include "server/front/directory/settings_follower.h"
#include "server/front/directory/slot_watch.h"
#include "server/front/directory/store_watch.h"
#include "server/front/directory/upgrader.h"
#include "server/front/heat/heat_recorder.h"
#include "server/front/history/merge_guard.h"
#include "server/front/history/positions.h"
#include "server/front/history/protected_timestamps.h"
#include "server/front/history/range_closer.h"
#include "server/front/history/real_time_order.h"
#include "server/front/history/retention_keeper.h"
#include "server/front/range_changes/collection_dropper.h"
#include "server/front/range_changes/range_merger.h"
#include "server/front/range_changes/range_splitter.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/leader_finder.h"
#include "server/front/routing/revision_pins.h"
#include "server/front/routing/workers.h"
#include "server/front/rpc_table.h"
#include "server/front/services/admin/cluster_lease_calls.h"
#include "server/front/services/admin/cluster_load_calls.h"
#include "server/front/services/admin/cluster_placement_calls.h"
#include "server/front/services/admin/cluster_range_calls.h"
#include "server/front/services/admin/cluster_replica_calls.h"
#include "server/front/services/admin/cluster_setting_calls.h"
#include "server/front/services/admin/cluster_status_calls.h"
#include "server/front/services/admin/cluster_upgrade_calls.h"
#include "server/front/services/admin/cluster_verify_calls.h"
#include "server/front/services/admin/collection_calls.h"
#include "server/front/services/admin/collection_founder.h"
#include "server/front/services/admin/hot_key_finder.h"
#include "server/front/services/admin/peer_calls.h"
#include "server/front/services/admin/protected_timestamp_calls.h"
#include "server/front/services/backups/backup_calls.h"
#include "server/front/services/backups/backup_list_calls.h"
#include "server/front/services/backups/seal_calls.h"
#include "server/front/services/backups/swap_calls.h"
#include "server/front/services/changes/change_calls.h"
#include "server/front/services/changes/named_subscribers.h"
#include "server/front/services/directory/directory_calls.h"
#include "server/front/services/directory/directory_follow_calls.h"
#include "server/front/services/etcd/etcd_calls.h"
#include "server/front/services/keys/interval_deletions.h"
#include "server/front/services/keys/kv_calls.h"
#include "server/front/services/keys/kv_pipeline_calls.h"
#include "server/front/services/keys/kv_sender.h"
#include "server/front/services/keys/set_combiner.h"
#include "server/front/services/leases/client_lease_calls.h"
#include "server/front/services/leases/client_lease_ids.h"
#include "server/front/services/locks/lock_calls.h"
#include "server/front/services/logs/log_calls.h"
#include "server/front/services/objects/object_calls.h"
#include "server/front/services/prometheus/remote_reads.h"
#include "server/front/services/prometheus/remote_writes.h"
#include "server/front/services/timeseries/delete_calls.h"
#include "server/front/services/timeseries/delivery.h"
#include "server/front/services/timeseries/ingestion.h"
#include "server/front/services/timeseries/query_calls.h"
#include "server/front/services/timeseries/record_calls.h"
#include "server/front/services/timeseries/roll_up_job.h"
#include "server/front/services/transactions/idempotency_keys.h"
#include "server/front/services/transactions/snapshot_calls.h"
#include "server/front/services/transactions/ticket_calls.h"
#include "server/front/services/transactions/txn_calls.h"
#include "server/front/services/users/auth_calls.h"
#include "server/front/store_responder.h"
#include "server/front/transactions/coordinator.h"
#include "server/front/transactions/lock_resolver.h"
#include "server/front/transactions/resolver.h"
#include "server/front/transactions/ticket_queues.h"

namespace rasputin::server {

class FrontEnd::Impl {
 public:
  Impl(const FrontOptions& front_options, const FrontPorts& front_ports);
  ~Impl();

  void Start(const ClockReading& now, OpenCall call) {
    const Rpc rpc = call.rpc;
    CHECK(RowOf(rpc).target == RpcRow::Target::kFront) << PathOf(rpc) << " is served elsewhere";
    RowOf(rpc).start(part_of_rpc[static_cast<size_t>(rpc)], &calls, now, std::move(call));
  }

  FrontOptions options;  // Only `settings` changes them.
  const FrontPorts ports;
  FrontCounters counters;
  api::Router router;
  RevisionPins pins;
  Scheduler scheduler;
  StorePort* const store = ports.store;
  const StoreId self{store->manifest().store_id()};
  CallTable calls{&router, &scheduler};
  DecisionLog decisions{self.value()};
  HeatRecorder heat{ports.store, &router};
  PartList parts{&scheduler, {}};
  std::array<FrontPart*, kRpcCount> part_of_rpc{};

  // The responder and the dispatcher use parts that stand below them, once all are constructed.
  StoreResponder responder{&options,
                           ports.store,
                           &decisions,
                           &version,
                           &order,
                           &coordinator,
                           &ticket_queues,
                           &pins,
                           {std::bind_front(&PlacementController::Describe, &placement),
                            std::bind_front(&Autopilot::WhyNotMerged, &autopilot),
                            std::bind_front(&Autopilot::ListColocationRequests, &autopilot),
                            std::bind_front(&HeadroomWatch::Report, &headroom)},
                           std::bind_front(&PermissionsFollower::OnChange, &permissions_follower)};
  Admission admission{options.fair, ports.store, &counters};
  Dispatcher dispatcher{options,
                        ports,
                        &scheduler,
                        &admission,
                        &router,
                        &counters,
                        &responder,
                        std::bind_front(&MetaClient::LookUpOnce, &meta),
                        std::bind_front(&CallTable::ReportStep, &calls)};

  Workers workers{&parts, ports.workers};
  LeaderFinder leaders{&parts, &options, &router, &dispatcher};
  MetaClient meta{&parts, &options, store, &counters, &router, &dispatcher, &version};
  ClusterVersion version{&parts, &options, store, &meta, ports.versions};
  Upgrader upgrader{&parts, &options, store, &dispatcher, &meta, &version};
  DirectoryFollower follower{&parts, &options, &counters, &router, &meta};
  SlotWatch slot_watch{&options, &follower, &router};
  StoreWatch store_watch{&parts, &options, store, &router, &meta, ports.stores};
  SettingsFollower settings{&parts, &router, &meta, &options, &store_watch};
  DescriptorPublisher publisher{&parts, self, store, &meta};
  PermissionsFollower permissions_follower{&parts, &options, &meta, ports.permissions};

  RangeCloser closer{&parts, &dispatcher, &meta, &version};
  Positions positions{&parts, &options, store, &meta, &version};
  ProtectedTimestamps protections{&parts, &options, self, store, &closer};
  RetentionKeeper retention{&parts, &options, store, &router, &meta, &closer};
  MergeGuard merge_guard{&parts, &options, &dispatcher, &closer};
  RealTimeOrder order{&parts, &options, store, &router, &dispatcher, &meta};
  Resolver resolver{&parts, &options, &router, &dispatcher};
  Coordinator coordinator{&parts,  &options,    self,  store,    &counters,
                          &router, &dispatcher, &meta, &resolver};
  LockResolver lock_resolver{&parts, &options, store, &counters, &dispatcher, &resolver};
  TicketQueues ticket_queues{&parts, &options, self};
  LeaseRanges lease_ranges{&parts, &router, &dispatcher, &meta};
  LeaseSweeper lease_sweeper{&parts, &counters, &lease_ranges};
  LeaseReaper lease_reaper{&parts,    &options, self,          store,
                           &counters, &router,  &lease_ranges, &lease_sweeper};
  RangeSplitter splitter{&parts, &router, &dispatcher, &meta};
  RangeMerger merger{&parts, &router, &dispatcher, &meta, &merge_guard};
  CollectionDropper dropper{&parts, &router, &dispatcher, &meta};

  InnerCalls inner_calls{&parts, &calls, std::bind_front(&Impl::Start, this)};
  Items items{&parts, &options, &router, &dispatcher, &meta, &calls};
  Upkeep upkeep{&parts, &options, self, store, &router, &meta};
  KvSender kv_sender{&parts, &options, store, &dispatcher, &order};
  SetCombiner combiner{&parts, &options, &counters, &router, &calls, &kv_sender};
  TicketCalls ticket_calls{&parts, &options, self, store, &router, &dispatcher, &calls};
  IdempotencyKeys idempotency_keys{&parts, self,         store,  &router, &meta,
                                   &calls, &inner_calls, &order, &closer};
  TxnCalls txn_calls{&parts,       &options, &router,       &meta,         &calls,
                     &coordinator, &order,   &lease_ranges, &ticket_calls, &idempotency_keys};
  KvCalls kv_calls{&parts, &options,   &counters, &router,      &meta,        &version,
                   &calls, &kv_sender, &combiner, &protections, &inner_calls, &txn_calls};
  KvPipelineCalls pipeline_calls{&parts, &options, &router, &calls, &kv_calls};
  IntervalDeletions interval_deletions{&parts, &options, store,  &router, &dispatcher,
                                       &meta,  &version, &items, &closer, &order};
  SnapshotCalls snapshot_calls{&parts, &options, &router, &meta, &calls, &protections, &order};
  ProtectedTimestampCalls protected_timestamp_calls{&parts, &options, &router, &meta, &closer};
  NamedSubscribers named_subscribers{&parts, store,        &router, &meta,     &version,
                                     &calls, &protections, &order,  &positions};
  ChangeCalls change_calls{
      &parts, &options,     store,  &counters, &router,    &dispatcher,       &meta,
      &calls, &protections, &order, &version,  &positions, &named_subscribers};
  BackupCalls backup_calls{&parts,      &options, store,        &router,
                           &dispatcher, &meta,    &protections, &order};
  BackupListCalls backup_list_calls{&parts, &router, &meta, &calls};
  LeaseHolders lease_holders{&parts, &options, &dispatcher, &lease_ranges, &lease_sweeper};
  SealCalls seal_calls{&parts,   &router, &dispatcher, &meta,
                       &version, &calls,  &closer,     &lease_holders};
  SwapCalls swap_calls{&parts, &router, &dispatcher, &meta, &version, &calls, &lease_holders};
  LockCalls lock_calls{&parts, &options, store,        &router,
                       &calls, &items,   &inner_calls, &lease_ranges};
  LogCalls log_calls{&parts,       &options,      self,         store,     &counters,    &router,
                     &dispatcher,  &version,      &calls,       &items,    &inner_calls, &upkeep,
                     &coordinator, &lease_ranges, &protections, &positions};
  ObjectCalls object_calls{&parts,   &options, store,  &counters, &router,     &dispatcher,
                           &version, &calls,   &items, &upkeep,   &protections};
  CellSender cell_sender{&options, &counters, &router, &scheduler, &dispatcher, &version};
  RollUpJob roll_up_job{&parts,      &options, self,         store,  &counters,
                        &dispatcher, &meta,    &cell_sender, &upkeep};
  Ingestion ingestion{&parts,      &options, store,  &counters, &router,
                      &dispatcher, &version, &calls, &items,    &cell_sender};
  RecordCalls record_calls{&parts, &options, &router, &meta, &cell_sender, &items, &ingestion};
  DeleteCalls delete_calls{&parts, &options, &counters, &router, &dispatcher, &cell_sender, &items};
  QueryCalls query_calls{&parts, &options, store, &counters, &router, &dispatcher, &calls, &items};
  RemoteWrites remote_writes{&parts, &ingestion};
  RemoteReads remote_reads{&parts,  &options,    store,  &counters,
                           &router, &dispatcher, &calls, &items};
  EtcdCalls etcd_calls{&parts, &options, self,   store,   &counters, &router,      &dispatcher,
                       &meta,  &calls,   &items, &upkeep, &workers,  &inner_calls, &pins};

  HotKeyFinder hot_keys{&parts, &options, &router, &dispatcher, &meta, &calls};
  ClusterRangeCalls range_calls{&parts,   &options,  &router, &dispatcher, &meta,
                                &leaders, &splitter, &merger, &hot_keys};
  ClusterLeaseCalls lease_calls{&parts, &options, &router, &dispatcher, &meta, &leaders};
  ClusterReplicaCalls replica_calls{&parts, &options, &router, &dispatcher, &meta, &leaders};
  ClusterVerifyCalls verify_calls{&parts, &router, &dispatcher, &meta};
  ClusterStatusCalls status_calls{&parts, &options, store, &router, &dispatcher, &meta, &version};
  ClusterUpgradeCalls upgrade_calls{&parts, &router, &upgrader};
  ClusterLoadCalls load_calls{&parts, &options, &router, &dispatcher, &hot_keys};
  ClusterPlacementCalls placement_calls{&parts, &options, &router, &dispatcher, &meta};
  ClusterSettingCalls setting_calls{&parts, &options, &router, &meta, &settings};
  CollectionFounder founder{&parts, &options, store,     &router,       &dispatcher,
                            &meta,  &leaders, &splitter, &replica_calls};
  CollectionCalls collection_calls{&parts,   &options, &router,    &dispatcher,  &meta, &calls,
                                   &founder, &dropper, &retention, &protections, &order};
  ClientLeaseIds client_lease_ids{&parts, &meta, &founder, &lease_ranges};
  ClientLeaseCalls client_lease_calls{&parts,        &options,      &counters, &router,
                                      &dispatcher,   &meta,         &calls,    &client_lease_ids,
                                      &lease_ranges, &lease_sweeper};
  DirectoryCalls directory_calls{&parts, &options, store, &router, &meta, &calls, &leaders};
  DirectoryFollowCalls follow_calls{&parts, &router, &calls, &follower};
  AuthCalls auth_calls{&parts, &options, store, &router, &dispatcher, &meta, &calls, &version};
  PeerCalls peer_calls{&parts, store, &router, &meta, &version, &follower};

  HeadroomWatch headroom{&parts, &options, self, store, &router, &dispatcher};
  Autopilot autopilot{&parts,   &options,        self,       store,     &router, &dispatcher,
                      &meta,    ports.decisions, &decisions, &splitter, &merger, &headroom,
                      &version, &follower};
  CollectionWatch collection_watch{&parts, self, &meta, &collection_calls, &dropper};
  FenceWatch fence_watch{&parts, self, &router, &meta, &version, &follower};
  QuotaWatch quota_watch{&parts, &options, self, &router, &dispatcher, &meta};
  BackupWatch backup_watch{&parts, &options, self, &meta};
  SubscriberWatch subscriber_watch{&parts, &options, self, store, &meta, &version};
  SettingsKeeper settings_keeper{&parts, &options, self, store, &dispatcher, &meta, &settings};
  PlacementController placement{
      &parts,          &options,   self,         &counters,      &dispatcher, &meta,
      ports.decisions, &decisions, &lease_calls, &replica_calls, &splitter,   &settings};
};

FrontEnd::Impl::Impl(const FrontOptions& front_options, const FrontPorts& front_ports)
    : options(front_options), ports(front_ports) {
  for (int rpc = 0; rpc < kRpcCount; ++rpc) {
    const RpcRow& row = RowOf(static_cast<Rpc>(rpc));
    if (row.target != RpcRow::Target::kFront) continue;
    const auto part = std::find_if(parts.all.begin(), parts.all.end(), row.has_handler);
    CHECK(part != parts.all.end()) << "list the part that serves " << PathOf(row.rpc);
    part_of_rpc[rpc] = *part;
  }
}

// The destructors within a task may spawn another one, which is then cancelled too.
FrontEnd::Impl::~Impl() {
  calls.CancelAll();
  while (std::any_of(parts.all.rbegin(), parts.all.rend(), std::mem_fn(&FrontPart::CancelTasks)))
    continue;
}

FrontEnd::FrontEnd(const FrontOptions& options, const FrontPorts& ports)
    : impl_(std::make_unique<Impl>(options, ports)) {}

FrontEnd::~FrontEnd() = default;

CallId FrontEnd::Start(const ClockReading& now, ClientCall call) {
  const CallId id = impl_->calls.Add(call.completion, call.caller);
  const absl::Status expanded = ExpandPrefixes(RowOf(call.method).rule.demand, &call.request);
  if (!expanded.ok()) {
    impl_->calls.Finish(id, RefuseInvalid(expanded));
    return id;
  }
  Instant deadline = AnswerBy(impl_->options, now.boot, call.deadline);
  if (deadline == Instant::max() && !RowOf(call.method).Has(RpcRow::kOwnDeadline)) {
    deadline = now.boot + impl_->options.call_duration_max;
  }
  impl_->Start(now, {id, call.method, std::move(call.request), deadline, call.completion,
                     call.keyspace, call.needs_leader, call.etcd_user});
  return id;
}

void FrontEnd::Resume(CallId call) { impl_->calls.Resume(call); }

void FrontEnd::Cancel(CallId call) {
  impl_->calls.Cancel(call);
  impl_->pipeline_calls.Cancel(call);
}

void FrontEnd::ReportUnderWay(const ClockReading& now) { impl_->dispatcher.ReportUnderWay(now); }

void FrontEnd::OnForward(const ClockReading& now, StoreId from, ForwardRequest request) {
  impl_->dispatcher.OnForward(now, from, std::move(request));
}

void FrontEnd::OnForwardReply(const ClockReading& now, StoreId from, ForwardReply reply) {
  impl_->dispatcher.OnForwardReply(now, from, std::move(reply));
}

void FrontEnd::OnPeerBroken(const ClockReading& now, StoreId peer,
                            const std::vector<uint64_t>& not_sent) {
  impl_->dispatcher.OnPeerBroken(now, peer, not_sent);
}

void FrontEnd::StopRepeating(const ClockReading& now) { impl_->dispatcher.StopRepeating(now); }

void FrontEnd::OnDescriptor(const range::RangeDescriptor& descriptor, bool leads) {
  const RangeId range(descriptor.range_id());
  const StoreId self = impl_->dispatcher.self();
  impl_->heat.OnDescriptor(descriptor, leads);
  impl_->router.Learn(descriptor);
  // The directory is read only now and then, and the name may pass to a new collection before that.
  if (descriptor.dropped() && !descriptor.vacant())
    impl_->router.ForgetCollectionById(descriptor.collection_id());
  if (leads) impl_->router.LearnLeader(range.value(), self.value());
  for (FrontPart* part : impl_->parts.all) {
    part->OnDescriptor(descriptor, leads);
    if (leads) part->OnLeader(range, self);
  }
}

void FrontEnd::OnLeader(RangeId range, StoreId leader) {
  impl_->router.LearnLeader(range.value(), leader.value());
  if (leader.IsSet()) impl_->dispatcher.OnNewLeader(range);
  impl_->heat.OnLeader(range, leader);
  for (FrontPart* part : impl_->parts.all) part->OnLeader(range, leader);
}

void FrontEnd::OnRemoved(RangeId range) {
  for (FrontPart* part : impl_->parts.all) part->OnRemoved(range);
}

bool FrontEnd::AllowsDirectGets(const range::ReadPermit& permit) const {
  if (impl_->order.AppliesTo(permit.collection_id)) return false;
  if (permit.fence == 0) return true;
  // The get that has earned the permit may have looked its name up before the swap.
  const std::string name = permit.collection.empty() ? "default" : permit.collection;
  const type::v1::Collection* named = impl_->router.FindCollection(name);
  return named != nullptr && named->id() == permit.collection_id && named->fence() >= permit.fence;
}

void FrontEnd::LookForStores() { impl_->store_watch.ReadSoon(); }

void FrontEnd::DescribeRanges(std::vector<range::RangeDescriptor> ranges, Instant deadline,
                              ClusterRangeCalls::OnReports done) {
  impl_->range_calls.DescribeBriefly(std::move(ranges), deadline, std::move(done));
}

void FrontEnd::BeginTurn() { impl_->admission.BeginTurn(); }

bool FrontEnd::WaitsForNextTurn() const { return impl_->admission.WaitsForNextTurn(); }

void FrontEnd::Run(const ClockReading& now) {
  // Time stands still here, so the rest waits for the next turn. Otherwise a task that repeats a
  // failing request without a pause would never reach its deadline, and would stop the node.
  constexpr int kRoundsMax = 1000;
  bool worked = true;
  for (int round = 0; worked && round < kRoundsMax; ++round) {
    worked = impl_->pipeline_calls.Run(now);
    worked |= impl_->combiner.Run(now);
    // The dispatcher comes before the tasks, so that an answer beats a deadline of the same turn.
    worked |= impl_->dispatcher.Run(now);
    worked |= impl_->lock_resolver.Run(now);
    worked |= impl_->scheduler.Run(now);
    worked |= impl_->etcd_calls.watches().Run();
    worked |= impl_->follow_calls.Run();
    worked |= impl_->admission.Run(now);
    const size_t delivered = impl_->calls.Deliver();
    impl_->counters.calls_done += delivered;
    worked |= delivered > 0;
  }
  impl_->heat.Run(now);
  // The node saves the keyspaces whenever it gets the list of stores.
  if (impl_->slot_watch.Run()) impl_->store_watch.ReadSoon();
}

Instant FrontEnd::NextDeadline() const {
  if (impl_->admission.HasWork() || impl_->calls.HasFinished() || impl_->combiner.HasWork() ||
      impl_->pipeline_calls.HasWork() || impl_->etcd_calls.watches().HasWork()) {
    return Instant::min();
  }
  return std::min({impl_->scheduler.NextDeadline(), impl_->dispatcher.NextDeadline(),
                   impl_->admission.NextDeadline(), impl_->lock_resolver.NextDeadline(),
                   impl_->combiner.NextDeadline()});
}

const FrontCounters& FrontEnd::counters() const { return impl_->counters; }

const api::Router& FrontEnd::router() const { return impl_->router; }

const FrontOptions& FrontEnd::options() const { return impl_->options; }
const SettingsFollower& FrontEnd::settings() const { return impl_->settings; }

bool FrontEnd::HasReadDirectory() const { return impl_->follower.copy()->loaded(); }
const DirectoryFollower& FrontEnd::directory() const { return impl_->follower; }
void FrontEnd::ReadDirectorySoon() { impl_->follower.ReadSoon(); }

std::vector<range::RangeDescriptor> FrontEnd::ListRanges() const {
  std::vector<range::RangeDescriptor> ranges;
  impl_->router.VisitRanges([&ranges](const auto& range) { ranges.push_back(range); });
  for (const auto& [id, encoded] : impl_->follower.copy()->encoded_ranges()) {
    if (impl_->router.Find(id) == nullptr) CHECK(ranges.emplace_back().ParseFromString(encoded));
  }
  return ranges;
}

std::vector<type::v1::Collection> FrontEnd::ListCollections() const {
  std::vector<type::v1::Collection> collections = impl_->router.Collections();
  for (const auto& [id, collection] : impl_->meta.unfinished()) {
    if (impl_->router.CollectionName(id) == nullptr) collections.push_back(collection);
  }
  // Each call that a lost range refuses makes the router forget its collection.
  std::set<uint64_t> forgotten;
  for (const auto& [id, range] : impl_->follower.copy()->marked_ranges()) {
    if (range.lost_at() != 0) forgotten.insert(range.collection_id());
  }
  if (forgotten.empty()) return collections;
  for (const type::v1::Collection& one : collections) forgotten.erase(one.id());
  const storage::v1::KnownCollections followed = impl_->follower.ListCollections();
  for (const type::v1::Collection& one : followed.collections()) {
    if (forgotten.contains(one.id())) collections.push_back(one);
  }
  return collections;
}

admin::v1::StoreVersion FrontEnd::DescribeVersion(const ClockReading& now) const {
  admin::v1::StoreVersion version = impl_->version.Describe(now);
  version.set_in_force(std::max(version.in_force(), impl_->version.in_force()));
  return version;
}

bool FrontEnd::IsPlacementPaused(const ClockReading& now) const {
  const auto plan = impl_->placement.Describe(now);
  return plan.has_value() && plan->paused();
}

std::vector<type::v1::Decision> FrontEnd::NewestDecisions(size_t max) const {
  return impl_->decisions.Newest(max);
}

void FrontEnd::CountWaits(const ClockReading& now, WaitTally* tally) const {
  impl_->dispatcher.CountWaits(now, tally);
  for (const FrontPart* part : impl_->parts.all) part->CountWaits(now, tally);
}

const HeatRecorder& FrontEnd::heat() const { return impl_->heat; }

void FrontEnd::ReportIngestion(const ClockReading& now, inspection::v1::StoreHealth* health) const {
  for (inspection::v1::RefusedMetrics& refused : impl_->ingestion.ListRefusals(now))
    *health->add_refused_metrics() = std::move(refused);
  impl_->ingestion.bypasses().Report(now.boot, health);
  impl_->ingestion.senders().Report(now.boot, health);
  impl_->roll_up_job.journal().Report(now.boot, health);
}

std::vector<uint64_t> FrontEnd::ListNearQuota() const { return impl_->quota_watch.ListNearQuota(); }

std::vector<backup::v1::Backup> FrontEnd::ListBackups(const ClockReading& now) const {
  return impl_->backup_watch.List(now);
}

std::vector<inspection::v1::SubscriberLag> FrontEnd::ListSubscriberLags() const {
  return impl_->subscriber_watch.List();
}

void FrontEnd::ReportLogGroups(const ClockReading& now, inspection::v1::StoreHealth* health) const {
  impl_->log_calls.monitor().Report(now, health);
  impl_->log_calls.lopsided().Report(health);
}

std::vector<inspection::v1::LargeMetric> FrontEnd::ListLargeMetrics(const ClockReading& now) const {
  return impl_->roll_up_job.ListLargeMetrics(now);
}

std::vector<KeyspaceReport> FrontEnd::ListKeyspaces() const {
  return impl_->etcd_calls.ListReports();
}

FrontLoad FrontEnd::load() const {
  const FairQueue& queue = impl_->admission.queue();
  return {queue.waiting(), queue.held_requests(), queue.held_writes(), queue.held_bytes(),
          impl_->scheduler.tasks()};
}

}  // namespace rasputin::server
