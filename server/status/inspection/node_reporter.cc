// See node_reporter.h.

#include "server/status/inspection/node_reporter.h"

#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/nodes/node_groups.h"
#include "api/route/router.h"
#include "kv/engine/blob_values.h"
#include "range/placement/demands.h"
#include "range/types/census.h"
#include "range/types/descriptor.h"
#include "server/front/directory/directory_follower.h"
#include "server/front/directory/settings_follower.h"
#include "server/front/heat/heat_map.h"
#include "server/front/heat/heat_recorder.h"
#include "server/front/ports/wait_tally.h"
#include "server/loop/runtime/flag_options.h"
#include "server/net/accept/descriptor_limit.h"
#include "server/net/peer/damaged_messages.h"
#include "server/os/clock/clock.h"
#include "server/os/flags/cluster_flags.h"
#include "server/os/flags/plaintext_warning.h"
#include "server/os/flags/text.h"
#include "server/status/inspection/integrity_problems.h"
#include "server/status/inspection/overview.h"
#include "server/status/inspection/sickness_problems.h"
#include "server/status/inspection/subscriber_problems.h"
#include "server/telemetry/metrics/backup_state.h"
#include "server/telemetry/metrics/keyspace_uses.h"

namespace rasputin::server {
namespace {

constexpr Duration kLoopWaitMax = std::chrono::milliseconds(400);
constexpr Duration kExecutorWaitMax = std::chrono::milliseconds(200);
constexpr size_t kBusyRangesSummed = 2000;

uint64_t WholeSeconds(Duration duration) {
  return std::chrono::duration_cast<std::chrono::seconds>(duration).count();
}

// A flag no longer matters once a command has set its value.
std::map<std::string, std::string> FlagsThatMustAgree(
    const Flags& flags, const std::map<std::string, type::v1::Setting>& stored) {
  std::map<std::string, std::string> values = SettingsOf(flags);
  for (const auto& [name, setting] : stored) {
    if (setting.pinned()) values.erase(name);
  }
  if (const auto replicas = values.extract(range::kReplicasSetting))
    values["first-replicas"] = replicas.mapped();
  values["lease-duration-ms"] = absl::StrCat(flags.lease_duration_ms);
  values["clock-rate-error-max"] = absl::StrCat(flags.clock_rate_error_max);
  return values;
}

// A limit that leaves half of the wanted connections is worth a line of the log, but no alert.
std::string DescribeFileShortage(const Flags& flags) {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return "";
  const uint64_t clients = ShareDescriptors(limit.rlim_cur, flags.connections_max).clients;
  if (2 * clients >= flags.connections_max) return "";
  return absl::StrCat("it may open ", limit.rlim_cur, " files, which leaves ", clients, " of the ",
                      flags.connections_max,
                      " connections of --connections-max. Lower that flag if it needs no more");
}

// `unset` is the number of voters of a collection that names none.
void SurveyRanges(const FrontEnd& front, const std::vector<range::PlacementStore>& stores,
                  uint32_t unset, Survey* survey) {
  std::vector<SurveyedRange>& ranges = survey->ranges;
  survey->directory = front.ListRanges();
  ranges.reserve(survey->directory.size());
  survey->collections = front.ListCollections();
  survey->stuck_creations = front.directory().ListStuckCreations();
  std::vector<range::PlacementCollection> demands;
  for (const type::v1::Collection& collection : survey->collections) {
    demands.push_back(range::ToPlacementCollection(collection));
    if (collection.over_quota()) survey->collections_over_quota.insert(collection.id());
  }
  const uint32_t system = range::SystemFactor(demands, stores, unset);
  std::map<uint64_t, uint32_t> wanted{{range::kMetaCollectionId, system}};
  for (const auto& one : demands) wanted[one.id] = range::FactorOf(one, unset, system);
  for (const type::v1::RangeDescriptor& descriptor : survey->directory) {
    SurveyedRange& surveyed = ranges.emplace_back();
    surveyed.id = descriptor.range_id();
    for (const type::v1::ReplicaDescriptor& replica : descriptor.replicas()) {
      if (range::IsVoter(replica)) surveyed.voters.push_back(replica.store_id());
    }
    surveyed.is_joint = range::IsJoint(descriptor);
    if (!descriptor.dropped()) surveyed.collection_id = descriptor.collection_id();
    if (range::IsVacantEnd(descriptor)) surveyed.collection_id = range::kMetaCollectionId;
    const auto known = wanted.find(surveyed.collection_id);
    surveyed.voters_wanted = known != wanted.end() ? known->second : surveyed.voters.size();
  }
}

void SumUpCollections(const range::Census& census, const std::vector<type::v1::RangeLoad>& loads,
                      const api::Router& router, inspection::v1::Activity* activity) {
  std::map<uint64_t, admin::v1::CollectionUse*> uses;
  for (const auto& [id, collection] : census.collections) {
    admin::v1::CollectionUse* use = uses[id] = activity->add_collections();
    use->set_collection_id(id);
    use->set_ranges(collection.ranges);
    use->set_size_bytes(collection.size_bytes);
    use->set_unsized_ranges(collection.unsized_ranges);
  }
  for (const type::v1::RangeDescriptor* led : census.led_ranges) {
    if (led->vacant()) continue;
    admin::v1::CollectionUse* use = uses.at(led->collection_id());
    if (led->dropped()) use->set_dropped(true);
    for (const auto& replica : led->replicas()) AddStoreOfCollection(replica.store_id(), use);
  }
  for (const type::v1::RangeLoad& load : loads) {
    const type::v1::RangeDescriptor* range = router.Find(load.range_id());
    const auto found = uses.find(range == nullptr ? 0 : range->collection_id());
    if (found == uses.end()) continue;
    admin::v1::CollectionUse& use = *found->second;
    use.set_reads_per_second(use.reads_per_second() + load.reads_per_second());
    use.set_writes_per_second(use.writes_per_second() + load.writes_per_second());
  }
}

void JudgeCollections(const FrontEnd& front, const range::Census& census,
                      inspection::v1::StoreHealth* health) {
  for (const uint64_t id : front.ListNearQuota()) health->add_near_quota_collection_ids(id);
  const std::vector<KeyspaceReport> reports = front.ListKeyspaces();
  for (const KeyspaceReport& report : reports) {
    if (report.state.authenticates() && census.collections.count(report.keyspace) != 0) {
      health->add_authenticating_collection_ids(report.keyspace);
    }
  }
  const KeyspaceUses uses = DescribeKeyspaceUses(reports, census);
  if (uses.empty()) return;
  for (const type::v1::Collection& collection : front.router().Collections()) {
    const uint64_t quota = collection.options().quota_bytes();
    const auto use = uses.find(collection.id());
    if (use != uses.end() && quota != 0 && use->second.old_bytes() > quota / 2) {
      health->add_uncompacted_collection_ids(collection.id());
    }
  }
}

void ListClientGroups(const std::vector<ClientTally::Group>& groups,
                      admin::v1::StoreOverview* store) {
  for (const ClientTally::Group& group : groups) {
    store->set_connections(store->connections() + group.connections);
    if (static_cast<size_t>(store->clients_size()) == kOverviewEntriesMax) continue;
    admin::v1::ClientGroup* shown = store->add_clients();
    shown->set_address(group.address);
    shown->set_user(group.user);
    shown->set_user_agent(group.user_agent);
    shown->set_connections(group.connections);
    shown->set_open_calls(group.open_calls);
    shown->set_calls(group.calls);
    shown->set_age_seconds(WholeSeconds(group.age));
    shown->set_tag(group.tag);
    shown->set_operations_per_second(group.operations_per_second);
    shown->set_bytes_per_second(group.bytes_per_second);
    shown->set_errors_per_second(group.errors_per_second);
    shown->set_limited_per_second(group.limited_per_second);
    shown->set_others(group.others);
  }
}

}  // namespace

NodeReporter::NodeReporter(const Flags* flags, std::string program, type::v1::StoreDescriptor own,
                           StoreRuntime* runtime, Ports ports)
    : flags_(*flags),
      program_(std::move(program)),
      own_(std::move(own)),
      runtime_(runtime),
      ports_(std::move(ports)),
      disk_space_(FrontOptionsOf(*flags, /*seed=*/0).disk_space),
      started_(Now()) {}

void NodeReporter::OnStores(std::vector<type::v1::StoreDescriptor> stores) {
  const std::lock_guard<std::mutex> lock(mutex_);
  stores_ = std::move(stores);
}

bool NodeReporter::ReadLoop(const std::function<void(const ClockReading&, EventLoop*)>& read) {
  if (!runtime_->turn_watch().Trouble(Now()).empty()) return false;
  bool attached = false;
  runtime_->access()->RunWithin(kLoopWaitMax, [&] {
    attached = runtime_->loop()->attached();
    if (attached) read(ReadClocks(), runtime_->loop());
  });
  return attached;
}

int64_t NodeReporter::StoreTimeUs() {
  uint64_t version = 0;
  ReadLoop([&](const ClockReading& now, EventLoop* loop) {
    version = loop->store()->ClockVersion(now);
  });
  return static_cast<int64_t>(version >> 16) * 1000;
}

Survey NodeReporter::BeginSurvey(bool with_ranges) {
  Survey survey;
  std::map<uint64_t, type::v1::StoreDescriptor> stores;
  std::set<uint64_t> lost;
  if (const auto manifest = ports_.manifest(); manifest.has_value()) {
    survey.cluster_id = manifest->cluster_id();
    survey.own_store_id = manifest->store_id();
    lost.insert(manifest->forgotten_store_ids().begin(), manifest->forgotten_store_ids().end());
    std::map<uint64_t, std::string> addresses;
    ReadLoop([&](const ClockReading& now, EventLoop* loop) {
      const api::Router& router = loop->front()->router();
      addresses = ports_.addresses();
      addresses.merge(loop->greetings().ListLostCallers(now.boot));
      // A single node is meant to have one replica of each range.
      const std::lock_guard<std::mutex> lock(mutex_);
      const bool are_all_siblings = stores_.size() > 1 && api::GroupByNode(stores_).size() == 1;
      const bool single = (addresses.empty() || are_all_siblings) && lost.empty();
      const uint32_t unset =
          single ? 1 : loop->front()->options().placement_rules.replication_factor;
      std::vector<range::PlacementStore> listed;
      for (const auto& store : stores_) listed.push_back(range::ToPlacementStore(store));
      if (with_ranges) SurveyRanges(*loop->front(), listed, unset, &survey);
      range_count_ = router.RangeCount();
    });
    const std::lock_guard<std::mutex> lock(mutex_);
    survey.range_count = range_count_;
    for (const type::v1::StoreDescriptor& store : stores_) stores[store.store_id()] = store;
    for (const auto& [id, address] : addresses) {
      survey.knows_labels &= stores.count(id) != 0;
      stores[id].set_store_id(id);
      stores[id].set_peer_address(address);
    }
  }
  stores.try_emplace(survey.own_store_id, own_).first->second.set_store_id(survey.own_store_id);
  for (auto& [id, store] : stores) {
    survey.stores.emplace_back().descriptor = std::move(store);
    survey.stores.back().declared_lost = lost.count(id) > 0;
  }
  return survey;
}

inspection::v1::InspectResponse NodeReporter::Report(
    const inspection::v1::InspectRequest& request) {
  inspection::v1::InspectResponse response;
  response.set_program(program_);
  response.set_wall_us(ReadClocks().wall_us);
  if (const auto manifest = ports_.manifest(); manifest.has_value()) {
    response.set_cluster_id(manifest->cluster_id());
    response.set_store_id(manifest->store_id());
    if (request.cluster_id() != manifest->cluster_id()) return response;
    *response.mutable_forgotten_store_ids() = manifest->forgotten_store_ids();
  }
  response.set_not_ready(ToUtf8(ports_.not_ready()));
  if (request.has_health()) *response.mutable_health() = DescribeHealth();
  if (request.has_activity()) *response.mutable_activity() = DescribeActivity();
  if (request.has_heat() && CheckHeatRequest(request.heat()).ok()) {
    std::optional<heat::v1::HeatReport> report;
    ReadLoop([&](const ClockReading& now, EventLoop* loop) {
      report = loop->front()->heat().Report(now, request.heat(), request.now_ms());
    });
    if (report.has_value()) response.set_heat(report->SerializeAsString());
  }
  return response;
}

inspection::v1::Health NodeReporter::DescribeHealth() {
  inspection::v1::Health health;
  std::map<std::string, type::v1::Setting> settings;
  const bool loop_runs = ReadLoop([&](const ClockReading& now, EventLoop* loop) {
    *health.mutable_store() = DescribeStoreHealth(now, loop);
    settings = loop->front()->settings().stored();
  });
  health.set_damage(ToUtf8(ports_.damage()));
  for (const std::string& file : ports_.missing_files()) health.add_missing_files(ToUtf8(file));
  health.set_disk_stalled(!runtime_->disk_watch().Trouble(Now()).empty());
  health.set_shard_hung(!runtime_->turn_watch().Trouble(Now()).empty());
  // Reading the folder would hang with the disk.
  if (loop_runs && !health.disk_stalled()) {
    for (const std::string& folder : ports_.quarantined_folders()) {
      health.add_quarantined_folders(ToUtf8(folder));
    }
    for (const std::string& file : runtime_->evidence().List())
      health.add_evidence_files(ToUtf8(file));
  }
  const DamagedMessages damaged = CountedDamagedMessages();
  if (Now() < damaged.last_at + std::chrono::minutes(10)) {
    health.set_damaged_messages(damaged.count);
    health.set_damaged_messages_sender(ToUtf8(damaged.last_sender));
  }
  const admin::v1::StoreSecurity security = ports_.security();
  if (!PlaintextWarning(flags_).empty()) health.set_open_address(security.open_address());
  *health.mutable_expiring_certificates() = security.expiring_certificates();
  health.set_refuses_certificates(ports_.refuses_certificates());
  health.set_too_few_files(ports_.refuses_connections()
                               ? "it has just refused some. Its log names the client with most: "
                                 "mend that client, or raise --connections-max"
                               : DescribeFileShortage(flags_));
  for (const ClosedKeyspacePort& port : ports_.closed_keyspace_ports()) {
    // Several names that the flags give may be no keyspaces, and these all have the id 0.
    std::string& why = (*health.mutable_closed_etcd_ports())[port.keyspace];
    absl::StrAppend(&why, why.empty() ? "" : "; ", ToUtf8(port.why));
  }
  for (const SecuredKeyspacePort& port : ports_.secured_keyspace_ports()) {
    health.add_tls_keyspace_ids(port.keyspace);
    if (port.has_authority) health.add_authority_keyspace_ids(port.keyspace);
  }
  health.set_admits_anybody(!flags_.is_secured() || flags_.tls == TlsMode::kOptional);
  for (const auto& [flag, value] : FlagsThatMustAgree(flags_, settings)) {
    (*health.mutable_flags())[flag] = value;
    if (settings.contains(flag) && settings[flag].value() != value) health.add_waiting_flags(flag);
  }
  return health;
}

inspection::v1::StoreHealth NodeReporter::DescribeStoreHealth(const ClockReading& now,
                                                              EventLoop* loop) {
  inspection::v1::StoreHealth health;
  range::Store* store = loop->store();
  range::Census census = store->TakeCensus(now);
  health.mutable_led_range_ids()->Add(census.led_range_ids.begin(), census.led_range_ids.end());
  health.mutable_other_range_ids()->Add(census.other_range_ids.begin(),
                                        census.other_range_ids.end());
  for (const auto* range : census.led_ranges) *health.add_led_ranges() = *range;
  for (const range::Census::Lagging& member : census.lagging) {
    health.add_lagging_range_ids(member.range_id);
    health.add_lagging_store_ids(member.store_id);
  }
  for (const StoreId other : store->ListSupporting(now)) {
    health.add_supporting_store_ids(other.value());
  }
  health.set_damaged_values(census.damaged_values);
  health.set_lacks_values(store->LacksValues());
  health.set_lost_values(census.lost_values);
  if (const EventLoop::LeaderOnlyLosses& losses = loop->early_losses();
      now.boot < losses.shown_until) {
    health.set_lost_early_writes(losses.lost);
    health.set_unknown_early_writes(losses.unknown);
  }
  ReportIntegrity(census, &health);
  ReportSickness(store->health(), runtime_->engine()->Debt(), &health);
  health.mutable_ahead_range_ids()->Add(census.ahead_range_ids.begin(),
                                        census.ahead_range_ids.end());
  health.set_ahead_ms(census.ahead_ms);
  health.set_unconfirmed_jump_ms(census.unconfirmed_jump_ms);
  const kv::Engine& engine = *runtime_->engine();
  health.set_disk_full(store->log()->OutOfSpace() || engine.OutOfSpace() ||
                       engine.blob()->Room(/*for_piece=*/false) == kv::DiskRoom::kFull);
  const DiskSpace disk = disk_space_();
  health.set_disk_bytes(disk.capacity_bytes);
  health.set_disk_free_bytes(disk.available_bytes);
  *health.mutable_version() = loop->front()->DescribeVersion(now);
  health.set_placement_off(!loop->front()->options().placement);
  health.set_placement_paused(loop->front()->IsPlacementPaused(now));
  JudgeCollections(*loop->front(), census, &health);
  for (inspection::v1::LargeMetric& metric : loop->front()->ListLargeMetrics(now))
    *health.add_large_metrics() = std::move(metric);
  loop->front()->ReportIngestion(now, &health);
  loop->front()->ReportLogGroups(now, &health);
  for (backup::v1::Backup& one : loop->front()->ListBackups(now)) {
    one.clear_collections();  // The list may be long.
    if (IsBackupOverdue(one) || IsBackupFailing(one, now.wall_us / 1000))
      *health.add_troubled_backups() = std::move(one);
  }
  for (inspection::v1::SubscriberLag& lag : loop->front()->ListSubscriberLags()) {
    if (IsSubscriberLate(lag)) *health.add_late_subscribers() = std::move(lag);
  }
  return health;
}

inspection::v1::Activity NodeReporter::DescribeActivity() {
  inspection::v1::Activity activity;
  admin::v1::StoreOverview* shown = activity.mutable_store();
  shown->set_uptime_seconds(WholeSeconds(Now() - started_));
  ListClientGroups(ports_.clients(kExecutorWaitMax), shown);
  WaitTally waits;
  ReadLoop([&](const ClockReading& now, EventLoop* loop) {
    range::Store* store = loop->store();
    const range::Census census = store->TakeCensus(now);
    shown->set_leaders(census.led_range_ids.size());
    shown->set_replicas(census.led_range_ids.size() + census.other_range_ids.size());
    *shown->mutable_load() = store->TotalLoad(now);
    const DiskSpace disk = disk_space_();
    shown->set_disk_bytes(disk.capacity_bytes);
    shown->set_disk_free_bytes(disk.available_bytes);
    const FrontEnd& front = *loop->front();
    SumUpCollections(census, store->ListLoads(now, kBusyRangesSummed), front.router(), &activity);
    for (const auto& [id, keyspace] : DescribeKeyspaceUses(front.ListKeyspaces(), census)) {
      admin::v1::CollectionUse* use = activity.add_collections();
      use->set_collection_id(id);
      *use->mutable_keyspace() = keyspace;
    }
    for (auto& decision : front.NewestDecisions(kOverviewEntriesMax)) {
      *activity.add_decisions() = std::move(decision);
    }
    front.CountWaits(now, &waits);
    for (const range::Census::LockQueue& queue : census.lock_queues) {
      waits.Add({admin::v1::WAITER_REQUEST, "a transaction to release its lock",
                 queue.collection_id, queue.range_id},
                queue.requests);
    }
  });
  for (auto& wait : waits.Worst(kOverviewEntriesMax)) *shown->add_waits() = std::move(wait);
  return activity;
}

}  // namespace rasputin::server
