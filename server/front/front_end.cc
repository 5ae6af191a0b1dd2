// Puts the parts of the front end together; see front_end.h.
//
// This file only hands each call and event to the part concerned, and runs the parts until none has
// work left.

#include "server/front/front_end.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "client/route/router.h"
#include "server/front/admission/admission.h"
#include "server/front/autopilot/autopilot.h"
#include "server/front/autopilot/decision_log.h"
#include "server/front/autopilot/drop_watch.h"
#include "server/front/autopilot/headroom_watch.h"
#include "server/front/autopilot/placement_controller.h"
#include "server/front/autopilot/quota_watch.h"
#include "server/front/calls/auth_calls.h"
#include "server/front/calls/call_deadline.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/change_calls.h"
#include "server/front/calls/client_lease_calls.h"
#include "server/front/calls/client_lease_ids.h"
#include "server/front/calls/cluster_lease_calls.h"
#include "server/front/calls/cluster_load_calls.h"
#include "server/front/calls/cluster_placement_calls.h"
#include "server/front/calls/cluster_range_calls.h"
#include "server/front/calls/cluster_replica_calls.h"
#include "server/front/calls/cluster_status_calls.h"
#include "server/front/calls/cluster_upgrade_calls.h"
#include "server/front/calls/cluster_verify_calls.h"
#include "server/front/calls/collection_calls.h"
#include "server/front/calls/collection_founder.h"
#include "server/front/calls/directory_calls.h"
#include "server/front/calls/directory_follow_calls.h"
#include "server/front/calls/hold_calls.h"
#include "server/front/calls/inner_calls.h"
#include "server/front/calls/items.h"
#include "server/front/calls/kv_calls.h"
#include "server/front/calls/kv_pipeline_calls.h"
#include "server/front/calls/lock_calls.h"
#include "server/front/calls/log/log_calls.h"
#include "server/front/calls/object/object_calls.h"
#include "server/front/calls/peer_calls.h"
#include "server/front/calls/prometheus/remote_reads.h"
#include "server/front/calls/prometheus/write_reader.h"
#include "server/front/calls/set_combiner.h"
#include "server/front/calls/snapshot_calls.h"
#include "server/front/calls/timeseries/delete_calls.h"
#include "server/front/calls/timeseries/ingestion.h"
#include "server/front/calls/timeseries/query_calls.h"
#include "server/front/calls/timeseries/record_calls.h"
#include "server/front/calls/timeseries/roll_up_job.h"
#include "server/front/calls/turn_calls.h"
#include "server/front/calls/txn_calls.h"
#include "server/front/calls/upkeep.h"
#include "server/front/client_leases/lease_ranges.h"
#include "server/front/client_leases/lease_reaper.h"
#include "server/front/client_leases/lease_sweeper.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/descriptor_publisher.h"
#include "server/front/directory/directory_follower.h"
#include "server/front/directory/meta_client.h"
#include "server/front/directory/rights_follower.h"
#include "server/front/directory/slot_watch.h"
#include "server/front/directory/store_watch.h"
#include "server/front/directory/upgrader.h"
#include "server/front/etcd/etcd_calls.h"
#include "server/front/heat/heat_recorder.h"
#include "server/front/history/holds.h"
#include "server/front/history/merge_guard.h"
#include "server/front/history/range_closer.h"
#include "server/front/history/real_time_order.h"
#include "server/front/history/retention_keeper.h"
#include "server/front/range_changes/collection_dropper.h"
#include "server/front/range_changes/range_merger.h"
#include "server/front/range_changes/range_splitter.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/leader_finder.h"
#include "server/front/store_responder.h"
#include "server/front/transactions/coordinator.h"
#include "server/front/transactions/finisher.h"
#include "server/front/transactions/resolver.h"
#include "server/front/transactions/turn_queues.h"

namespace rasputin::server {

class FrontEnd::Impl {
 public:
  Impl(const FrontOptions& front_options, const FrontPorts& ports)
      : options(front_options),
        decisions(ports.store->manifest().store_id()),
        heat(ports.store, &router),
        responder(&options, ports.store, &decisions, &cluster_version, &order, &coordinator,
                  &turn_queues, ReportsOfAutopilot(),
                  [this](const storage::v1::AccessPosition& change) {
                    return rights_follower.OnChange(change);
                  }),
        admission(options.fair, ports.store, &counters),
        dispatcher(options, ports, &admission, &router, &counters, &responder, LookupInDirectory()),
        leader_finder(options, &dispatcher, &router),
        meta(ports.store->manifest(), options.book, &dispatcher, &router, &counters),
        cluster_version(&options, ports, &meta),
        upgrader(&options, ports.store, &cluster_version, &meta, &dispatcher),
        follower(options, &meta, &dispatcher, &router, &counters),
        store_watch(options, ports.store->manifest(), ports.stores, &cluster_version, &meta,
                    &dispatcher, &router),
        publisher(ports.store, &meta, &dispatcher),
        rights_follower(options.rights_period, ports.rights, &meta),
        closer(&meta, &dispatcher),
        holds(&options, ports.store, &cluster_version, &dispatcher, &closer),
        retention(&options, ports.store, &meta, &dispatcher, &router, &closer),
        merge_guard(&options, &cluster_version, &dispatcher),
        order(&options, ports.store, &cluster_version, &meta, &dispatcher, &router),
        resolver(&options.transactions, &dispatcher, &router),
        coordinator(&options, ports.store, &meta, &dispatcher, &router, &resolver, &cluster_version,
                    &counters),
        finisher(&options, ports.store, &dispatcher, &resolver, &counters),
        lease_ranges(&meta, &dispatcher, &router),
        lease_sweeper(&lease_ranges, &counters),
        lease_reaper(options.client_lease_ttl_min, ports.store, &dispatcher, &router, &lease_ranges,
                     &lease_sweeper, &counters),
        splitter(&meta, &dispatcher, &router),
        merger(&meta, &dispatcher, &router, &merge_guard),
        dropper(&meta, &dispatcher, &router),
        calls(&router),
        items(&options, ports.store, &calls, &meta, &dispatcher, &router),
        upkeep(ports.store, &items),
        combiner(options, &calls, &dispatcher, &router, &counters, &cluster_version, &order),
        txn_calls(&options, &calls, &meta, &cluster_version, &coordinator, &order, &lease_ranges,
                  &turn_calls, &router),
        kv_calls(options, &calls, &meta, &dispatcher, &combiner, &router, &counters,
                 &cluster_version, &holds, &order, &txn_calls),
        pipeline_calls(&options, &calls, &kv_calls, &dispatcher, &router),
        snapshot_calls(&options, &calls, &meta, &holds, &order, &router),
        log_calls(ports.store, &cluster_version, &items, &inner_calls, &upkeep, &coordinator,
                  &lease_ranges, &holds, &counters.logs),
        object_calls(&items, &upkeep, &holds, &cluster_version, &counters.objects),
        roll_up_job(ports.store, &items, &upkeep, &cluster_version, &counters.timeseries),
        etcd_calls(ports.store, &items, &upkeep),
        founder({&options, ports.store, &calls, &inner_calls, &meta, &cluster_version, &dispatcher,
                 &leader_finder, &splitter, &router}),
        client_lease_ids(&meta, &founder, &lease_ranges),
        client_lease_calls(&options, &calls, &meta, &cluster_version, &dispatcher, &router,
                           &client_lease_ids, &lease_ranges, &lease_sweeper, &counters),
        auth_calls(&options, &calls, &meta, &dispatcher, &router,
                   ports.store->manifest().cluster_id()),
        collection_calls(&calls, &meta, &dispatcher, &founder, &dropper, &router, &cluster_version,
                         &retention, &order),
        directory_calls(options, &calls, &meta, &leader_finder, &router,
                        ports.store->manifest().cluster_id()),
        follow_calls(&calls, &follower, &dispatcher, &router),
        change_calls({&options, ports.store, &dispatcher, &holds, &order, &counters.subscriptions},
                     &calls, &meta, &cluster_version, &router),
        range_calls(options, &calls, &meta, &dispatcher, &leader_finder, &splitter, &merger,
                    &router),
        lease_calls(options, &calls, &meta, &dispatcher, &leader_finder, &router),
        replica_calls(options, &calls, &meta, &dispatcher, &leader_finder, &router),
        status_calls(options, ports.store->manifest(), &calls, &meta, &cluster_version, &dispatcher,
                     &router),
        upgrade_calls(&calls, &upgrader, &router),
        load_calls(options, &calls, &dispatcher, &router),
        placement_calls(options, &calls, &meta, &dispatcher, &router),
        peer_calls(ports.store->manifest(), &calls, &meta, &cluster_version, &router),
        headroom(&options, ports.store, &dispatcher, &router),
        autopilot(options.autopilot, ports.store, ports.decisions, &meta, &dispatcher, &splitter,
                  &merger, &router, &decisions, &headroom),
        drop_watch(&meta, &dispatcher, &dropper),
        quota_watch(&items),
        placement(options, ports.decisions, &calls, &meta, &dispatcher, &lease_calls,
                  &replica_calls, &splitter, &cluster_version, &decisions, &counters) {}

  // These two return functions that use members which are constructed later. No constructor calls
  // those functions.
  AutopilotReports ReportsOfAutopilot() {
    AutopilotReports reports;
    reports.plan = [this](const ClockReading& now) { return placement.Describe(now); };
    reports.why_not_merged = [this](const ClockReading& now, const range::RangeReview& review) {
      return autopilot.WhyNotMerged(now, review);
    };
    reports.colocation_requests = [this](const ClockReading& now) {
      return autopilot.ListColocationRequests(now);
    };
    reports.headroom = [this](type::v1::StoreLoad* load) { headroom.Report(load); };
    return reports;
  }
  Dispatcher::Lookup LookupInDirectory() {
    return [this](const ClockReading& now, const std::string& full_key, Dispatcher::Found found) {
      meta.LookUpOnce(now, full_key, std::move(found));
    };
  }

  void Start(const ClockReading& now, CallId id, ClientCall call, Instant deadline);
  void StartAdministration(const ClockReading& now, CallId id, const ClientCall& call,
                           Instant deadline);
  void Cancel(CallId id);

  const FrontOptions options;
  FrontCounters counters;
  client::Router router;
  DecisionLog decisions;
  HeatRecorder heat;
  StoreResponder responder;

  Admission admission;
  Dispatcher dispatcher;
  LeaderFinder leader_finder;

  MetaClient meta;
  ClusterVersion cluster_version;
  Upgrader upgrader;
  DirectoryFollower follower;
  SlotWatch slot_watch{&options, &follower, &router};
  StoreWatch store_watch;
  DescriptorPublisher publisher;
  RightsFollower rights_follower;

  RangeCloser closer;
  Holds holds;
  RetentionKeeper retention;
  MergeGuard merge_guard;
  RealTimeOrder order;

  Resolver resolver;
  Coordinator coordinator;
  Finisher finisher;
  TurnQueues turn_queues{options.seed, &dispatcher};

  LeaseRanges lease_ranges;
  LeaseSweeper lease_sweeper;
  LeaseReaper lease_reaper;

  RangeSplitter splitter;
  RangeMerger merger;
  CollectionDropper dropper;

  CallTable calls;
  InnerCalls inner_calls{&calls,
                         [this](const ClockReading& now, CallId id, ClientCall call) {
                           const Instant deadline = call.deadline;
                           Start(now, id, std::move(call), deadline);
                         },
                         [this](CallId id) { Cancel(id); }};
  Items items;
  Upkeep upkeep;
  SetCombiner combiner;
  TurnCalls turn_calls{&items, &cluster_version};
  TxnCalls txn_calls;
  KvCalls kv_calls;
  KvPipelineCalls pipeline_calls;
  SnapshotCalls snapshot_calls;
  LogCalls log_calls;
  ObjectCalls object_calls;
  Ingestion ingestion{&items, &cluster_version, &counters.timeseries};
  RecordCalls record_calls{&items, &ingestion, &counters.timeseries};
  DeleteCalls delete_calls{&items, &cluster_version, &counters.timeseries};
  RollUpJob roll_up_job;
  QueryCalls query_calls{&items, &counters.timeseries};
  RemoteReads remote_reads{&items, &cluster_version, &counters.timeseries};
  EtcdCalls etcd_calls;
  CollectionFounder founder;
  ClientLeaseIds client_lease_ids;
  ClientLeaseCalls client_lease_calls;
  LockCalls lock_calls{&items, &inner_calls, &lease_ranges};
  AuthCalls auth_calls;
  CollectionCalls collection_calls;
  HoldCalls hold_calls{&calls, &meta, &cluster_version, &closer, &router};
  DirectoryCalls directory_calls;
  DirectoryFollowCalls follow_calls;
  ChangeCalls change_calls;
  ClusterRangeCalls range_calls;
  ClusterLeaseCalls lease_calls;
  ClusterVerifyCalls verify_calls{&calls, &meta, &cluster_version, &dispatcher, &router};
  ClusterReplicaCalls replica_calls;
  ClusterStatusCalls status_calls;
  ClusterUpgradeCalls upgrade_calls;
  ClusterLoadCalls load_calls;
  ClusterPlacementCalls placement_calls;
  PeerCalls peer_calls;

  HeadroomWatch headroom;
  Autopilot autopilot;
  DropWatch drop_watch;
  QuotaWatch quota_watch;
  PlacementController placement;
};

void FrontEnd::Impl::Start(const ClockReading& now, CallId id, ClientCall call, Instant deadline) {
  switch (call.method) {
    case Method::kGet:
    case Method::kSet:
    case Method::kCas:
    case Method::kDelete:
    case Method::kScan:
    case Method::kBatch:
      return kv_calls.Start(now, id, call.method, std::move(call.request), deadline);
    case Method::kPipeline:
      return pipeline_calls.Start(now, id, std::move(call));
    case Method::kCommit:
      return txn_calls.Commit(now, id, call.request, deadline);
    case Method::kAwaitTurn:
      return turn_calls.Await(now, id, call.request, deadline);
    case Method::kSnapshot:
      return snapshot_calls.Start(now, id, call.request, deadline);
    case Method::kListHolds:
      return hold_calls.List(now, id, call.request, deadline);
    case Method::kEndHolds:
      return hold_calls.End(now, id, call.request, deadline);
    case Method::kSubscribe:
      return change_calls.Subscribe(now, id, call.request, deadline);
    case Method::kWatch:
      return change_calls.Watch(now, id, call.request, deadline);
    case Method::kGrantClientLease:
    case Method::kKeepClientLeaseAlive:
    case Method::kRevokeClientLease:
    case Method::kGetClientLease:
      return client_lease_calls.Start(now, id, call.method, call.request, deadline);
    case Method::kListClientLeases:
      return client_lease_calls.List(now, id, call.request, deadline);
    case Method::kLockAcquire:
    case Method::kLockRelease:
      return lock_calls.Start(now, id, call.method, call.request, deadline);
    case Method::kTimeseriesRecord:
      return record_calls.Record(now, id, std::move(call.request), deadline);
    case Method::kPrometheusWrite:
      return ingestion.Start(now, id, call.request, deadline, std::make_unique<WriteReader>());
    case Method::kPrometheusRead:
      return remote_reads.Start(now, id, call.request, deadline);
    case Method::kOtlpExport:
      return record_calls.Export(now, id, call.request, deadline);
    case Method::kTimeseriesDeleteSeries:
      return delete_calls.Start(now, id, call.request, deadline);
    case Method::kTimeseriesQuery:
    case Method::kTimeseriesScan:
    case Method::kTimeseriesListMetrics:
      return query_calls.Start(now, id, call.method, call.request, deadline);
    default:
      if (LogCalls::Serves(call.method))
        return log_calls.Start(now, id, call.method, std::move(call.request), deadline);
      if (ObjectCalls::Serves(call.method)) return object_calls.Start(now, id, call, deadline);
      return StartAdministration(now, id, call, deadline);
  }
}

void FrontEnd::Impl::StartAdministration(const ClockReading& now, CallId id, const ClientCall& call,
                                         Instant deadline) {
  switch (call.method) {
    case Method::kCreateCollection:
      return collection_calls.Create(now, id, call.request, deadline);
    case Method::kGetCollection:
      return collection_calls.Get(now, id, call.request, deadline);
    case Method::kListCollections:
      return collection_calls.List(now, id, call.request, deadline);
    case Method::kUpdateCollection:
      return collection_calls.Update(now, id, call.request, deadline);
    case Method::kDropCollection:
      return collection_calls.Drop(now, id, call.request, deadline);
    case Method::kLookupRange:
      return directory_calls.Lookup(now, id, call.request, deadline);
    case Method::kListRanges:
      return directory_calls.List(now, id, call.request, deadline);
    case Method::kFollowRanges:
      return follow_calls.Start(id, call.request);
    case Method::kGetStatus:
      return status_calls.GetStatus(now, id, call.request, deadline);
    case Method::kListStores:
      return status_calls.ListStores(now, id, call.request, deadline);
    case Method::kFinishUpgrade:
      return upgrade_calls.Finish(now, id, call.request, deadline);
    case Method::kHoldUpgrade:
      return upgrade_calls.Hold(now, id, call.request, deadline);
    case Method::kListLoads:
      return load_calls.List(now, id, call.request, deadline);
    case Method::kDescribeRange:
      return range_calls.Describe(now, id, call.request, deadline);
    case Method::kSplitRange:
      return range_calls.Split(now, id, call.request, deadline);
    case Method::kMergeRanges:
      return range_calls.Merge(now, id, call.request, deadline);
    case Method::kVerifyRange:
      return verify_calls.VerifyRange(now, id, call.request, deadline);
    case Method::kTransferLease:
      return lease_calls.TransferLease(now, id, call.request, deadline);
    case Method::kChangeReplicas:
      return replica_calls.ChangeReplicas(now, id, call.request, deadline);
    case Method::kDecommissionStore:
      return placement_calls.DecommissionStore(now, id, call.request, deadline);
    case Method::kGetPlan:
      return placement_calls.GetPlan(now, id, call.request, deadline);
    case Method::kSetPlacement:
      return placement_calls.SetPlacement(now, id, call.request, deadline);
    case Method::kDrainStore:
      return placement_calls.DrainStore(now, id, call.request, deadline);
    case Method::kJoin:
      return peer_calls.Join(now, id, call.request, deadline);
    case Method::kPutRole:
    case Method::kDeleteRole:
    case Method::kListRoles:
    case Method::kPutUser:
    case Method::kDeleteUser:
    case Method::kListUsers:
    case Method::kCreateToken:
    case Method::kDeleteToken:
    case Method::kListTokens:
    case Method::kRefuseCertificate:
    case Method::kListRefusedCertificates:
      return auth_calls.Start(now, id, call, deadline);
    default:
      LOG(FATAL) << "no such method: " << static_cast<int>(call.method);
  }
}

void FrontEnd::Impl::Cancel(CallId id) {
  calls.Cancel(id);
  inner_calls.Cancel(id);
  kv_calls.Cancel(id);
  log_calls.Cancel(id);
  object_calls.Cancel(id);
  query_calls.Cancel(id);
  remote_reads.Cancel(id);
  pipeline_calls.Cancel(id);
  follow_calls.Cancel(id);
  change_calls.Cancel(id);
  etcd_calls.Cancel(id);
}

FrontEnd::FrontEnd(const FrontOptions& options, const FrontPorts& ports)
    : impl_(std::make_unique<Impl>(options, ports)) {}

FrontEnd::~FrontEnd() = default;

CallId FrontEnd::Start(const ClockReading& now, ClientCall call) {
  const CallId id = impl_->calls.Add(call.completion, call.caller);
  Instant deadline = AnswerBy(impl_->options, now.boot, call.deadline);
  if (EtcdCalls::Serves(call.method)) {
    call.deadline = deadline;
    impl_->etcd_calls.Start(now, id, std::move(call));
    return id;
  }
  if (deadline == Instant::max() && call.method != Method::kScan &&
      call.method != Method::kLogRead) {
    deadline = now.boot + impl_->options.call_duration_max;
  }
  impl_->Start(now, id, std::move(call), deadline);
  return id;
}

void FrontEnd::Resume(const ClockReading& now, CallId call) {
  impl_->kv_calls.Resume(now, call);
  impl_->log_calls.Resume(now, call);
  impl_->object_calls.Resume(now, call);
  impl_->query_calls.Resume(now, call);
  impl_->follow_calls.Resume(call);
  impl_->change_calls.Resume(call);
  impl_->etcd_calls.Resume(now, call);
}

void FrontEnd::Cancel(CallId call) { impl_->Cancel(call); }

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
  impl_->heat.OnDescriptor(descriptor, leads);
  impl_->router.Learn(descriptor);
  if (leads) {
    impl_->router.LearnLeader(descriptor.range_id(), impl_->dispatcher.self().value());
  }
  impl_->publisher.OnDescriptor(descriptor, leads);
  impl_->merger.OnDescriptor(descriptor, leads);
  if (leads) {
    impl_->lease_reaper.OnLeader(RangeId(descriptor.range_id()), impl_->dispatcher.self());
    impl_->drop_watch.OnLeader(RangeId(descriptor.range_id()), impl_->dispatcher.self());
    impl_->quota_watch.OnLeader(RangeId(descriptor.range_id()), impl_->dispatcher.self());
    impl_->upkeep.OnLeading(RangeId(descriptor.range_id()));
    impl_->etcd_calls.OnLeader(RangeId(descriptor.range_id()), impl_->dispatcher.self());
    impl_->placement.OnLeader(RangeId(descriptor.range_id()), impl_->dispatcher.self());
  }
}

void FrontEnd::OnLeader(RangeId range, StoreId leader) {
  impl_->router.LearnLeader(range.value(), leader.value());
  if (leader.IsSet()) impl_->dispatcher.OnNewLeader(range);
  impl_->heat.OnLeader(range, leader);
  impl_->publisher.OnLeader(range, leader);
  impl_->merger.OnLeader(range, leader);
  impl_->lease_reaper.OnLeader(range, leader);
  impl_->drop_watch.OnLeader(range, leader);
  impl_->quota_watch.OnLeader(range, leader);
  if (leader == impl_->dispatcher.self()) impl_->upkeep.OnLeading(range);
  impl_->etcd_calls.OnLeader(range, leader);
  impl_->placement.OnLeader(range, leader);
}

void FrontEnd::OnRemoved(RangeId range) {
  impl_->publisher.OnRemoved(range);
  impl_->merger.OnRemoved(range);
}

bool FrontEnd::AllowsDirectGets(uint64_t collection_id) const {
  return !impl_->order.AppliesTo(collection_id);
}

void FrontEnd::LookForStores() { impl_->store_watch.ReadSoon(); }

void FrontEnd::BeginTurn() { impl_->admission.BeginTurn(); }

bool FrontEnd::WaitsForNextTurn() const { return impl_->admission.WaitsForNextTurn(); }

void FrontEnd::Run(const ClockReading& now) {
  impl_->upgrader.Run(now);
  impl_->order.Run(now);
  impl_->retention.Run(now);
  impl_->holds.Run(now);
  bool worked = true;
  while (worked) {
    worked = impl_->pipeline_calls.Run(now);
    worked |= impl_->inner_calls.Run(now);
    worked |= impl_->combiner.Run(now);
    worked |= impl_->log_calls.Run(now);
    worked |= impl_->etcd_calls.Run(now);
    worked |= impl_->dispatcher.Run(now);
    worked |= impl_->coordinator.Run(now);
    worked |= impl_->finisher.Run(now);
    worked |= impl_->admission.Run(now);
    worked |= impl_->publisher.Run(now);
    worked |= impl_->merger.Run(now);
    worked |= impl_->headroom.Run(now);
    worked |= impl_->autopilot.Run(now);
    worked |= impl_->store_watch.Run(now);
    worked |= impl_->follower.Run(now);
    worked |= impl_->follow_calls.Run(now);
    worked |= impl_->change_calls.Run(now);
    worked |= impl_->rights_follower.Run(now);
    worked |= impl_->lease_reaper.Run(now);
    worked |= impl_->drop_watch.Run(now);
    worked |= impl_->quota_watch.Run(now);
    worked |= impl_->upkeep.Run(now);
    worked |= impl_->placement.Run(now);
    const size_t delivered = impl_->calls.Deliver();
    impl_->counters.calls_done += delivered;
    worked |= delivered > 0;
  }
  impl_->heat.Run(now);
  // The node saves the keyspaces whenever it gets the list of stores.
  if (impl_->slot_watch.Run()) impl_->store_watch.ReadSoon();
}

Instant FrontEnd::NextDeadline() const {
  if (impl_->admission.HasWork() || impl_->calls.HasFinished() || impl_->publisher.HasWork() ||
      impl_->merger.HasWork() || impl_->store_watch.HasWork() || impl_->follower.HasWork() ||
      impl_->follow_calls.HasWork() || impl_->drop_watch.HasWork() || impl_->placement.HasWork() ||
      impl_->combiner.HasWork() || impl_->pipeline_calls.HasWork() ||
      impl_->change_calls.HasWork() || impl_->lease_reaper.HasWork() || impl_->upkeep.HasWork() ||
      impl_->quota_watch.HasWork() || impl_->log_calls.HasWork() || impl_->etcd_calls.HasWork()) {
    return Instant::min();
  }
  return std::min({impl_->dispatcher.NextDeadline(), impl_->autopilot.NextDeadline(),
                   impl_->headroom.NextDeadline(), impl_->admission.NextDeadline(),
                   impl_->coordinator.NextDeadline(), impl_->finisher.NextDeadline(),
                   impl_->rights_follower.NextDeadline(), impl_->combiner.NextDeadline()});
}

const FrontCounters& FrontEnd::counters() const { return impl_->counters; }

const client::Router& FrontEnd::router() const { return impl_->router; }

std::vector<type::v1::Collection> FrontEnd::ListCollections() const {
  std::vector<type::v1::Collection> collections = impl_->router.Collections();
  for (const auto& [id, collection] : impl_->meta.unfinished()) {
    if (impl_->router.CollectionName(id) == nullptr) collections.push_back(collection);
  }
  return collections;
}

admin::v1::StoreVersion FrontEnd::DescribeVersion(const ClockReading& now) const {
  admin::v1::StoreVersion version = impl_->cluster_version.Describe(now);
  version.set_in_force(std::max(version.in_force(), impl_->cluster_version.in_force()));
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
  impl_->coordinator.CountWaits(now, tally);
  impl_->change_calls.CountWaits(now, tally);
  impl_->log_calls.CountWaits(now, tally);
}

const HeatRecorder& FrontEnd::heat() const { return impl_->heat; }

void FrontEnd::ReportRefusedMetrics(const ClockReading& now,
                                    inspection::v1::StoreHealth* health) const {
  for (inspection::v1::RefusedMetrics& refused : impl_->ingestion.ListRefusals(now))
    *health->add_refused_metrics() = std::move(refused);
}

std::vector<uint64_t> FrontEnd::ListNearQuota() const { return impl_->quota_watch.ListNearQuota(); }

void FrontEnd::ReportLogGroups(const ClockReading& now, inspection::v1::StoreHealth* health) const {
  impl_->log_calls.ReportGroups(now, health);
}

std::vector<inspection::v1::LargeMetric> FrontEnd::ListLargeMetrics(const ClockReading& now) const {
  return impl_->roll_up_job.ListLargeMetrics(now);
}

std::vector<KeyspaceReport> FrontEnd::ListKeyspaces() const {
  return impl_->etcd_calls.ListReports();
}

FrontLoad FrontEnd::load() const {
  const FairQueue& queue = impl_->admission.queue();
  return {queue.waiting(), queue.held_requests(), queue.held_bytes()};
}

}  // namespace rasputin::server
