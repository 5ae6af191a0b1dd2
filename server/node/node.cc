// Implements the order of a node's start and stop, followed by the connections between its parts.

#include "server/node/node.h"

#include <glog/logging.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/console/http/http_server.h"
#include "api/route/router.h"
#include "api/version/commit.h"
#include "api/version/version.h"
#include "consensus/core/types.h"
#include "kv/engine/blob_values.h"
#include "kv/engine/rocks_engine.h"
#include "range/store.h"
#include "range/types/descriptor.h"
#include "range/types/formats.h"
#include "server/front/directory/directory_follower.h"
#include "server/front/directory/settings_follower.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/front_options.h"
#include "server/loop/direct/direct_metrics.h"
#include "server/loop/direct/direct_reader.h"
#include "server/loop/passwords/bcrypt_hasher.h"
#include "server/loop/runtime/flag_options.h"
#include "server/loop/runtime/memory_options.h"
#include "server/loop/turn/event_loop.h"
#include "server/net/peer/peer_listener.h"
#include "server/node/bootstrap/init_permit.h"
#include "server/node/bootstrap/random_id.h"
#include "server/node/recovery/node_directories.h"
#include "server/node/recovery/skipped_entries.h"
#include "server/node/storage/snapshot_folder.h"
#include "server/os/clock/clock.h"
#include "server/status/health/security_report.h"
#include "server/status/health/status_page.h"
#include "server/telemetry/metrics/process_metrics.h"

namespace rasputin::server {
namespace {

using storage::v1::StoreManifest;

constexpr std::chrono::milliseconds kHealthPollPeriod(250);
constexpr std::chrono::seconds kKeyspaceCreationTimeout(10);

// Tells the operator of a node without a store what its seed list implies.
void LogSeedAdvice(const NodeInfo& node, bool single_node) {
  if (std::find(node.seeds.begin(), node.seeds.end(), node.peer_address) == node.seeds.end()) {
    LOG(INFO)
        << "This node, " << node.peer_address
        << ", is not in --seed-peers: it joins the cluster of these nodes; to be a first node, "
           "--advertise-host:--peer-port must be written there exactly like this. "
           "event=seed-advice";
  }
  if (node.given_seeds.empty() && !single_node) {
    LOG(INFO) << "There is no --seed-peers, so `cluster init` here makes a cluster of this node "
                 "alone. event=seed-advice";
  }
}

}  // namespace

Node::Node(const Flags& flags, std::function<void(const absl::Status&)> fatal)
    : flags_(flags),
      info_(flags),
      fatal_([this, fatal](const absl::Status& error) { fatal(store_.MarkIfDamaged(error)); }),
      tls_(flags,
           {[this] { return permissions_.generation(); },
            [this](const std::string& key_id) { return permissions_.IsRefused(key_id); }},
           &registry_, &slow_work_),
      store_(flags.storage_dir, StorePorts()),
      runtime_(flags, &registry_, fatal_),
      keyspace_pages_(&runtime_, /*shows_names=*/!flags.is_secured(), api::Version(), api::Commit(),
                      tls_.caller()),
      listeners_(&registry_, runtime_.access()),
      links_(info_.peer_address, LeaseRulesOf(flags), &registry_, runtime_.loop(),
             runtime_.lease_thread(), tls_.handshaker(), PeerQueueBytes(flags.memory_bytes)),
      dispatch_(&catalog_, &registry_, runtime_.loop(), [this] { return bootstrap_.StartInit(); }),
      bootstrap_(info_, static_cast<int>(flags.first_replicas), &store_, &slow_work_,
                 BootstrapPorts()),
      join_loop_(info_, &store_, bootstrap_.cluster_init(), &slow_work_, JoinPorts()),
      identity_check_(info_, &slow_work_, tls_.caller(), std::move(fatal)),
      store_list_(&store_, &slow_work_, StoreListPorts()),
      membership_(info_, &store_, &slow_work_, MembershipPorts()),
      rejoiner_(info_, flags.quarantine_rejoin, &store_, &slow_work_, RejoinPorts()),
      replacement_(&store_.quarantine(), &slow_work_,
                   [this](Rpc method, const auto& request, consensus::Duration timeout) {
                     return runtime_.access()->Call(method, request, timeout);
                   }),
      scrubber_(flags.scrub_bytes_per_second, &slow_work_,
                {[this](std::string* last) {
                   return kv::VerifyNextTable(*runtime_.disk()->tables, last);
                 },
                 [this](std::string* last) -> absl::StatusOr<uint64_t> {
                   kv::BlobValues* values = runtime_.engine()->blob();
                   return values == nullptr ? 0 : values->VerifyNext(last);
                 },
                 fatal_}),
      file_watch_(&slow_work_, FileWatchPorts()),
      operator_service_(flags.storage_dir, flags.lease_duration_ms, &slow_work_, OperatorPorts()),
      readiness_(&slow_work_, ReadinessPorts()),
      metrics_page_(&registry_, &runtime_, /*shows_names=*/!flags.is_secured()),
      reporter_(&flags_, absl::StrCat(api::Version(), " (", api::Commit(), ")"), info_.Descriptor(),
                &runtime_, ReporterPorts()),
      inspector_(
          &reporter_, &clients_, dispatch_.slow_calls(), tls_.caller(),
          [this] { return store_.is_blocked() ? others_.ListProblems() : std::nullopt; },
          &registry_) {
  AddProcessMetrics(api::Version(), api::Commit(), &registry_);
  dispatch_.SetLimits(flags.calls_max, flags.call_bytes_max, WaitingCallBytes(flags.memory_bytes));
  dispatch_.SetPermissions(&permissions_);
  dispatch_.health()->SetSource([this] { return readiness_.NotReadyText().empty(); });
  dispatch_.SetStartSlow([this](uint64_t number, const auto& path, const auto& request) {
    return StartSlowCall(number, path, request);
  });
  dispatch_.SetWakeForHeld([this](consensus::Instant at) {
    slow_work_.AddAfter(std::chrono::ceil<std::chrono::milliseconds>(at - Now()), [this] {
      runtime_.access()->Run([this] { dispatch_.ExpireHeld(Now()); });
    });
  });
}

absl::Status Node::Start() {
  absl::Status status = tls_.Load();
  if (status.ok()) status = listeners_.Listen(flags_, PortHandlers());
  if (!status.ok()) return status;
  const absl::StatusOr<LocalStore::Contents> found = OpenStorageDir();
  if (!found.ok()) return found.status();
  const std::optional<StoreManifest>& manifest = found->manifest;
  if (manifest.has_value() || found->MustRejoin()) {
    dispatch_.ExpectStore(manifest.has_value() && store_.ReadBook(*manifest).stores_size() <= 1);
  } else {
    join_loop_.ReportNoStore(/*soon=*/flags_.single_node || !flags_.seed_peers.empty());
    if (flags_.single_node) dispatch_.ExpectStore(/*alone=*/true);
  }
  if (!manifest.has_value() && flags_.place.number <= 1) LogSeedAdvice(info_, flags_.single_node);
  if (manifest.has_value()) permissions_keeper_.LoadAtRestart(*manifest);
  permissions_.OnFirstCopy([this] {
    slow_work_.AddAfter({},
                        [this] { runtime_.access()->Run([this] { dispatch_.ReconsiderHeld(); }); });
  });
  // Nodes that start at the same time probe each other, so this one answers before it asks.
  status = store_.Publish(manifest, [&] {
    serving_since_ = Now();
    listeners_.Serve();
    runtime_.StartThreads(listeners_.client_queues(), listeners_.peer_queue());
    if (!manifest.has_value()) return absl::OkStatus();
    return identity_check_.Check(*manifest, store_.ReadBook(*manifest));
  });
  if (status.ok()) status = ObtainStore(*found);
  if (!status.ok()) return status;
  if (store_.is_open()) identity_check_.WatchLateSeeds(*store_.manifest());
  UseInitPermit(flags_.init_permit, &slow_work_,
                [this] { return bootstrap_.cluster_init()->Init().status(); });
  room_maker_.Start();
  tls_.Start();
  PollHealth();
  PreferHugePages(HugePageBytes(flags_.memory_bytes));
  TrimMemory();
  LOG_IF(INFO, flags_.memory_bytes != 0) << DescribeMemory(flags_) << ". event=memory-planned";
  LOG(INFO) << "Node " << info_.peer_address << " serves clients at " << info_.client_address
            << (store_.is_open() ? "" : "; it waits to be initialised or to join")
            << ". event=node-started";
  return absl::OkStatus();
}

absl::StatusOr<LocalStore::Contents> Node::OpenStorageDir() {
  if (absl::Status status = store_.Lock(); !status.ok()) return status;
  if (flags_.is_secured()) audit_.Start(flags_.storage_dir, &registry_);
  rejoiner_.AddMetrics(&registry_);
  replacement_.AddMetrics(&registry_);
  scrubber_.AddMetrics(&registry_);
  replacement_.LogQuarantinedFolders();
  operator_service_.LogAudit();
  return departure_.Inspect();
}

absl::Status Node::ObtainStore(LocalStore::Contents found) {
  if (!found.manifest.has_value() && !found.MustRejoin()) {
    absl::Status status;
    if (flags_.single_node) status = bootstrap_.cluster_init()->Init().status();
    if (status.ok() && !store_.is_open() && !flags_.seed_peers.empty()) {
      join_loop_.Start(std::chrono::milliseconds(0));
    }
    return status;
  }
  if (!found.MustRejoin()) {
    absl::Status opened = store_.Adopt(*found.manifest);
    if (!absl::IsDataLoss(opened)) return opened;
    found.damage = std::string(opened.message());
  }
  identity_check_.DiscardProbes();
  return rejoiner_.Start(found.damage, found.manifest);
}

absl::Status Node::OpenStore(const StoreManifest& manifest, consensus::log::SegmentDirectory* log) {
  if (absl::Status status = store_.storage_dir()->PrepareState(); !status.ok()) return status;
  kv::BlobOptions blob = BlobOptionsOf(flags_);
  blob.store_id = manifest.store_id();
  range::StoreOptions options =
      clock_record_.Open(StoreOptionsOf(flags_, RandomId()), ReadClocks().wall_us, log);
  crashes_ = OpenCrashJournal(flags_, log, store_.storage_dir()->log_path());
  absl::StatusOr<std::unique_ptr<range::Store>> opened =
      runtime_.Open(RocksOptionsOf(flags_, store_.storage_dir()->state_path()), blob, options, log,
                    crashes_.get());
  if (!opened.ok()) return opened.status();
  LOG_IF(WARNING, range::VersionOrFirst(manifest.cluster_version()) < range::kOldestClusterVersion)
      << "The store is from an older cluster. No older program opens it again or talks to it, so "
         "start this program on all other nodes. event=older-directory-claimed";
  if (flags_.is_secured()) security_record_.Start();

  FrontOptions front = FrontOptionsOf(flags_, RandomId());
  front.settings = SettingsOptionsOf(flags_, opened->get());
  front.lacks_data = [this, store = opened->get()] {
    // Values that no replica has return with their files, unless their range has moved on.
    kv::BlobValues* const blob = runtime_.engine()->blob();
    const bool awaits_files =
        blob != nullptr && blob->missing_total() != 0 && !blob->ListDamaged().empty();
    return awaits_files || store->LacksValues() || !file_watch_.ListMissing().empty();
  };
  front.security = [this] { return ReportSecurity(flags_, audit_, tls_.Expiries()); };
  front.own_key_id = [this] { return tls_.KeyId(); };
  front.passwords = std::make_shared<BcryptHasher>();
  front.snapshot_files =
      std::make_shared<SnapshotFolder>(flags_.storage_dir, front.disk_space, blob.free_bytes_min);
  front.own_store = info_.Descriptor();
  front.own_store.set_store_id(manifest.store_id());
  front.own_store.set_etcd_port(flags_.etcd_port_first);
  if (flags_.etcd_port_first != 0) {
    front.on_keyspaces = [this](auto slots) {
      keyspace_pages_.OnKeyspaces(slots);
      keyspace_ports_.OnKeyspaces(std::move(slots));
    };
  }
  front.book = store_list_.Load(info_.seeds, identity_check_.RecentProbes());
  front.program = reporter_.program();
  reporter_.OnStores({front.book.stores().begin(), front.book.stores().end()});
  PeerLinks::Initial peers =
      links_.MakeInitial(manifest, store_list_.Addresses(), listeners_.client_queues().front());
  EventLoop::Hooks hooks;
  versions_.Open((*opened)->manifest(), log);
  hooks.versions = &versions_;
  hooks.stores = [this](const auto& stores, const auto& meta) { OnStores(stores, meta); };
  hooks.greeted = [this](StoreId id, const auto& address) { store_list_.OnAnnounced(id, address); };
  permissions_keeper_.Load(manifest);
  hooks.permissions = &permissions_keeper_;
  hooks.workers = &workers_;
  runtime_.Attach(*std::move(opened), front, std::move(peers), std::move(hooks),
                  [this] { dispatch_.ReconsiderHeld(); });
  metrics_page_.AddStoreMetrics();
  if (flags_.replace_lost_store) {
    const std::string& node_dir =
        flags_.place.number > 1 ? flags_.place.node_dir : flags_.storage_dir;
    replacement_.AddPredecessors(manifest, store_.ReadBook(manifest), ListPresentStores(node_dir));
  }
  readiness_.WatchCatchUp(StoreId(manifest.store_id()));
  return absl::OkStatus();
}

void Node::OnStores(const std::vector<type::v1::StoreDescriptor>& stores,
                    const type::v1::RangeDescriptor& meta_range) {
  store_list_.Update(stores);
  membership_.OnStoreList(stores);
  reporter_.OnStores(stores);
  save_book_ = [this, stores, meta_range] {
    const FrontEnd& known = *runtime_.loop()->front();
    saved_collections_change_ = known.directory().collections_change();
    std::vector<type::v1::Collection> served;
    if (flags_.etcd_port_first != 0) served = known.router().Collections();
    store_list_.Save(stores, meta_range, served, known.settings().stored(),
                     known.directory().ListCollections());
  };
  save_book_();
}

void Node::OnStoreOpened(const StoreManifest& manifest) {
  runtime_.executor()->Wake();
  LOG(INFO) << "Store " << manifest.store_id() << " of cluster " << manifest.cluster_id()
            << " is open. event=store-opened";
  membership_.Start();
  slow_work_.AddAfter({}, [this] { SaveChangedCollections(); });
  departure_.Start(manifest.store_id());
  keyspace_ports_.Start();
  scrubber_.Start();
  file_watch_.Start();
  clock_record_.Start();
  replacement_.Start(manifest.store_id());
}

void Node::Stop() {
  VLOG(1) << "The node hands its leaderships over. event=node-stopping";
  slow_work_.BeginShutdown();
  runtime_.HandOverLeaderships(std::chrono::milliseconds(flags_.shutdown_timeout_ms),
                               [this] { MarkStopping(); });
  // The ports close first, because closing needs the threads and /metrics reads the store.
  listeners_.Stop(
      [this] { runtime_.FinishWrites(std::chrono::milliseconds(flags_.shutdown_timeout_ms)); });
  runtime_.Stop();
  audit_.Stop();
  scrubber_.Stop();
  file_watch_.Stop();
  runtime_.CloseEngine();
  LOG(INFO) << "The node has stopped. event=node-stopped";
}

LocalStore::Ports Node::StorePorts() {
  LocalStore::Ports ports;
  ports.open = [this](const auto& manifest, auto* log) { return OpenStore(manifest, log); };
  ports.opened = [this](const auto& manifest) { OnStoreOpened(manifest); };
  ports.new_join_token = RandomId;
  return ports;
}

BootstrapService::Ports Node::BootstrapPorts() {
  BootstrapService::Ports ports;
  ports.call_peer = tls_.caller();
  // A development node holds nothing that a cluster could rely on, and must start at once.
  if (!flags_.dev) {
    ports.last_greeting = [this] { return runtime_.lease_thread()->LastGreetingWithoutStore(); };
    ports.serving_since = [this] { return serving_since_; };
  }
  // Only a single node makes a new secret by itself. Seeds call each other before they are founded,
  // and one that gives up a slow handshake must not stop that.
  if (flags_.single_node) ports.last_refused_peer = [this] { return tls_.LastRefusedPeer(); };
  ports.ranges_have_leaders = [this] { return runtime_.access()->RangesHaveLeaders(); };
  ports.finish_init = [this](const CallResult& result) {
    runtime_.access()->Run([&] {
      dispatch_.SetLost(LostText());
      dispatch_.FinishInit(result);
    });
  };
  ports.start_join = [this](const auto& request, consensus::Duration timeout, const auto& done) {
    runtime_.access()->StartCall(Rpc::kPeerJoin, request, timeout, done);
  };
  return ports;
}

JoinLoop::Ports Node::JoinPorts() {
  JoinLoop::Ports ports;
  ports.call_peer = tls_.caller();
  ports.set_awaited = [this](const std::string& text, bool soon) {
    runtime_.access()->Run([&] { dispatch_.SetAwaited(text, soon); });
  };
  ports.set_lost = [this](const std::string& text) {
    runtime_.access()->Run([&] { dispatch_.SetLost(text); });
  };
  ports.fatal = fatal_;
  return ports;
}

StoreList::Ports Node::StoreListPorts() {
  StoreList::Ports ports;
  ports.connect = [this](StoreId id, const std::string& address) { links_.Connect(id, address); };
  ports.disconnect = [this](StoreId id) { links_.Disconnect(id); };
  ports.reaches_us = [this](StoreId id) { return runtime_.loop()->IsReachedBy(id); };
  return ports;
}

MembershipWatch::Ports Node::MembershipPorts() {
  MembershipWatch::Ports ports;
  ports.call_peer = tls_.caller();
  ports.now = Now;
  ports.run_in_loop = [this](const std::function<void()>& work) { runtime_.access()->Run(work); };
  ports.found = [this](StoreId id, const auto& address) { store_list_.OnAnnounced(id, address); };
  ports.retired_changed = [this](const std::string& text) { dispatch_.SetRetired(text); };
  return ports;
}

Departure::Ports Node::DeparturePorts() {
  Departure::Ports ports;
  ports.call_peer = tls_.caller();
  ports.call = [this](Rpc method, const auto& request, consensus::Duration timeout) {
    return runtime_.access()->Call(method, request, timeout);
  };
  ports.is_ready = [this] { return readiness_.NotReadyText().empty(); };
  ports.is_retired = [this] { return !membership_.RetiredText().empty(); };
  ports.end_process = fatal_;
  ports.stop_process = [] { kill(getpid(), SIGTERM); };
  return ports;
}

Rejoiner::Ports Node::RejoinPorts() {
  Rejoiner::Ports ports;
  ports.call_peer = tls_.caller();
  ports.set_lost = [this](const std::string& text) {
    runtime_.access()->Run([&] { dispatch_.SetLost(text); });
  };
  ports.retry_open = [this](std::chrono::milliseconds wait) { join_loop_.Start(wait); };
  return ports;
}

OperatorService::Ports Node::OperatorPorts() {
  OperatorService::Ports ports;
  ports.call_peer = tls_.caller();
  ports.other_stores = [this] {
    std::map<uint64_t, std::string> stores;
    runtime_.access()->Run([&] { stores = store_list_.Addresses(); });
    return stores;
  };
  ports.withdraw = [this](uint64_t id) { return runtime_.lease_thread()->Withdraw(StoreId(id)); };
  ports.manifest = [this] { return store_.manifest(); };
  return ports;
}

Readiness::Ports Node::ReadinessPorts() {
  Readiness::Ports ports;
  ports.store_is_open = [this] { return store_.is_open(); };
  ports.lost = [this] { return LostText(); };
  ports.waiting = [this] { return join_loop_.waiting_text(); };
  ports.retired = [this] { return membership_.RetiredText(); };
  ports.fault = [this] {
    std::string trouble = runtime_.Trouble();
    // Sick stores of different numbers could otherwise take all nodes out of service.
    const bool is_first = flags_.place.number <= 1;
    if (trouble.empty() && is_first) trouble = runtime_.loop()->health_watch().Trouble();
    if (trouble.empty()) trouble = listeners_.Trouble();
    if (trouble.empty()) trouble = permissions_keeper_.Trouble();
    if (trouble.empty()) trouble = inspector_.Trouble();
    return trouble.empty() ? keyspace_ports_.NotReadyText() : trouble;
  };
  ports.arrival = runtime_.access()->ArrivalPorts();
  ports.isolation = IsolationPorts();
  return ports;
}

Isolation::Ports Node::IsolationPorts() {
  Isolation::Ports ports;
  ports.view = [this, loop = runtime_.loop()] {
    std::optional<Isolation::View> view;
    runtime_.access()->RunWithin(LoopAccess::kPageWaitMax, [&] {
      if (!loop->attached()) return;
      view = Isolation::View{loop->Contacts(), loop->store()->ListSupporting(ReadClocks()),
                             loop->store()->siblings()};
    });
    return view;
  };
  ports.reaches_meta_range = [this] { return runtime_.access()->ReachesMetaLeader(); };
  return ports;
}

void Node::MarkStopping() {
  readiness_.MarkStopping();
  dispatch_.health()->Review();
}

void Node::PollHealth() {
  if (slow_work_.shutting_down()) return;
  if (dispatch_.health()->NeedsReview()) {
    runtime_.access()->RunWithin(kHealthPollPeriod, [this] { dispatch_.health()->Review(); });
  }
  slow_work_.AddAfter(kHealthPollPeriod, [this] { PollHealth(); });
}

// A recovery needs the newest collections, and the list of stores comes too rarely for that.
void Node::SaveChangedCollections() {
  if (slow_work_.shutting_down()) return;
  runtime_.access()->RunWithin(kHealthPollPeriod, [this] {
    FrontEnd& front = *runtime_.loop()->front();
    const uint64_t changes = front.router().collections_changed();
    if (std::exchange(router_changes_seen_, changes) != changes) front.ReadDirectorySoon();
    if (save_book_ != nullptr &&
        front.directory().collections_change() != saved_collections_change_)
      save_book_();
  });
  slow_work_.AddAfter(std::chrono::seconds(1), [this] { SaveChangedCollections(); });
}

void Node::TrimMemory() {
  if (slow_work_.shutting_down()) return;
  free_pages_.Trim(FreePageBytesMax(flags_.memory_bytes));
  slow_work_.AddAfter(std::chrono::milliseconds(500), [this] { TrimMemory(); });
}

FileWatch::Ports Node::FileWatchPorts() {
  FileWatch::Ports ports;
  ports.check_writes = [this] {
    store_.MarkNewestSegment();
    return store_.storage_dir()->CheckNothingHasVanished(store_.log_directory());
  };
  ports.list_missing = [this] {
    std::vector<std::string> paths = kv::ListMissingFiles(*runtime_.disk()->tables);
    for (const std::vector<std::string>& more :
         {store_.log_directory().ListVanishedSegments(), runtime_.disk()->files->ListVanished()}) {
      paths.insert(paths.end(), more.begin(), more.end());
    }
    return paths;
  };
  ports.fatal = fatal_;
  return ports;
}

NodeReporter::Ports Node::ReporterPorts() {
  NodeReporter::Ports ports;
  // What a removed store remembers of the cluster would soon raise false alarms.
  ports.manifest = [this] {
    const bool is_member = store_.is_open() && membership_.RetiredText().empty();
    return is_member ? store_.manifest() : std::nullopt;
  };
  ports.not_ready = [this] { return readiness_.NotReadyText(); };
  ports.damage = [this] {
    const std::string own = rejoiner_.damage_text();
    return own.empty() ? runtime_.lease_thread()->DescribeRollback() : own;
  };
  ports.refuses_connections = [this] { return !listeners_.Trouble().empty(); };
  ports.refuses_certificates = [this] { return tls_.RefusesFiles(); };
  ports.closed_keyspace_ports = [this] { return keyspace_ports_.ListClosed(); };
  ports.secured_keyspace_ports = [this] { return keyspace_ports_.ListSecured(); };
  ports.missing_files = [this] { return file_watch_.ListMissing(); };
  ports.quarantined_folders = [this] { return store_.quarantine().Kept(); };
  ports.security = [this] { return ReportSecurity(flags_, audit_, tls_.Expiries()); };
  ports.clients = [this](Duration wait) { return listeners_.ListClients(wait); };
  ports.addresses = [this] { return store_list_.Addresses(); };
  return ports;
}

KeyspacePorts::Ports Node::KeyspaceListeners() {
  KeyspacePorts::Ports ports;
  ports.open = [this](const KeyspaceSlot& slot, int port) {
    return listeners_.client_port()->OpenKeyspace(slot, port);
  };
  ports.close = [this](uint64_t keyspace) { listeners_.client_port()->CloseKeyspace(keyspace); };
  ports.has_authority = [this](const std::string& name) {
    return tls_.keyspaces()->Find(name)->credentials()->has_authorities();
  };
  ports.create = [this](const auto& request, const auto& done) {
    runtime_.access()->StartCall(Rpc::kCollectionCreateCollection,
                                 absl::Cord(request.SerializeAsString()), kKeyspaceCreationTimeout,
                                 done);
  };
  return ports;
}

bool Node::StartSlowCall(uint64_t number, const std::string& path, const absl::Cord& request) {
  const auto finish = [this, number](const CallResult& result) {
    runtime_.access()->Run([&] { dispatch_.FinishSlow(number, result); });
  };
  if (!Inspector::Serves(path)) return operator_service_.StartClientCall(path, request, finish);
  // The inspector's threads must not wait for an event loop that hangs.
  return inspector_.StartClientCall(path, request, [this, finish](const CallResult& result) {
    slow_work_.AddAfter({}, [finish, result] { finish(result); });
  });
}

Listeners::Handlers Node::PortHandlers() {
  Listeners::Handlers handlers;
  handlers.catalog = &catalog_;
  handlers.client_calls = &dispatch_;
  handlers.troubles = clients_.troubles();
  handlers.is_sick = [loop = runtime_.loop()] { return !loop->health_watch().Trouble().empty(); };
  handlers.direct_servers = [this, loop = runtime_.loop()] {
    return std::make_unique<DirectReader>(kv::Limits(), loop->permits()->AddTable(), loop,
                                          ReportToMetrics(&registry_));
  };
  if (flags_.is_secured()) {
    handlers.guard = {&permissions_,
                      &audit_,
                      &registry_,
                      /*admits_plaintext=*/flags_.tls == TlsMode::kOptional,
                      flags_.permissions_age_max_seconds,
                      clients_.token_uses()};
  }
  handlers.replication = runtime_.loop();
  handlers.leases = runtime_.lease_thread();
  handlers.peer_calls = bootstrap_.PeerMethods();
  for (const auto& methods : {operator_service_.PeerMethods(), inspector_.PeerMethods()}) {
    handlers.peer_calls.insert(handlers.peer_calls.end(), methods.begin(), methods.end());
  }
  handlers.peer_calls.push_back(keyspace_pages_.PeerMethod());
  handlers.handshaker = tls_.handshaker();
  handlers.keyspace_tls = tls_.keyspaces();
  handlers.meter_of = [this](uint64_t keyspace) { return keyspace_pages_.MeterOf(keyspace); };
  handlers.peer_claims = [this](const auto& node, const auto& path, const auto& message) {
    return links_.hosts()->Check(node, path, message);
  };
  handlers.pages["/healthz"] = [] {
    return api::HttpResponse{200, "text/plain; charset=utf-8", "ok\n"};
  };
  handlers.pages["/readyz"] = [this] { return readiness_.Page(); };
  for (const bool all : {false, true}) {
    handlers.pages[all ? "/metrics/all" : "/metrics"] = [this, all] {
      inspector_.RefreshProblems();
      api::HttpResponse page = all ? metrics_page_.RenderAll() : metrics_page_.Render();
      page.body += clients_.RenderMetrics(Now());
      return page;
    };
  }
  handlers.other_pages = [this](const auto& request, const auto& reply) {
    if (!keyspace_pages_.Handle(request, reply)) console_.Handle(request, reply);
  };
  handlers.pages["/replicas"] = [this] {
    return RenderStatusPage({info_.peer_address, info_.client_address,
                             runtime_.access()->ListReplicas(), store_.manifest(),
                             readiness_.OutOfServiceText()});
  };
  return handlers;
}

std::string Node::LostText() {
  const std::string damage = rejoiner_.damage_text();
  return damage.empty() ? bootstrap_.cluster_init()->lost() : damage;
}

}  // namespace rasputin::server
