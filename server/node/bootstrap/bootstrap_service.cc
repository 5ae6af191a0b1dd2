// Decodes the calls of bootstrap_service.h, schedules them and encodes their answers.

#include "server/node/bootstrap/bootstrap_service.h"

#include <glog/logging.h>

#include <chrono>
#include <string>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/identity/hosts.h"
#include "api/route/host_port.h"
#include "api/version/version.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/loop/intake/call_result.h"
#include "server/node/bootstrap/init_permit.h"
#include "server/node/bootstrap/random_id.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

// This is long because opening a store for the first time writes its log segments.
constexpr consensus::Duration kPeerCallTimeout = std::chrono::seconds(20);
constexpr consensus::Duration kSeedProbeTimeout = std::chrono::seconds(3);
// The stores of an existing cluster knock every second, and a new one is not begun before that.
constexpr consensus::Duration kKnockWait = std::chrono::milliseconds(1300);
// If a name has had another address, every second knock goes there.
constexpr consensus::Duration kKnockWaitAtName = kKnockWait + std::chrono::seconds(1);
// Init waits this long for the first ranges to get leaders, and then answers anyway.
constexpr consensus::Duration kFirstLeadersWait = std::chrono::seconds(10);
// Join is answered within this time, which is less than its caller waits.
constexpr consensus::Duration kJoinAnswerTime = std::chrono::seconds(10);

ClusterInit::Self InitSelf(const NodeInfo& node, int first_replicas) {
  ClusterInit::Self self;
  self.seeds = node.seeds;
  self.storage_dir = node.storage_dir;
  self.first_replicas = first_replicas;
  self.as_new_store = node.join_as_new_store;
  self.probe.set_peer_address(node.peer_address);
  self.probe.set_client_address(node.client_address);
  self.probe.set_process_id(node.process_id);
  self.probe.set_version(api::Version());
  self.probe.set_known_version(range::kNewestClusterVersion);
  for (const std::string& seed : node.seeds) self.probe.add_seed_peers(seed);
  *self.probe.mutable_locality() = node.Descriptor().locality();
  return self;
}

absl::Status RefuseIfClaimed(const std::optional<consensus::wire::Hello>& hello) {
  if (!hello.has_value()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "store ", hello->store.value(), " of cluster ", hello->cluster.value(), " expects store ",
      hello->to_store.value(),
      " here, but this node's directory is empty: mount its disk; if that ",
      "is lost, name the other nodes in --seed-peers, and start with --join-as-new-store and ",
      "without --single-node; for a new cluster, stop the old one or run `rasputin store forget ",
      hello->to_store.value(), "` in it"));
}

// A node that has lost its secret with its disk cannot hear the greetings of its cluster.
absl::Status RefuseIfCalledByStranger(const std::optional<std::string>& address) {
  if (!address.has_value()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      *address, " calls the peer port without this node's secret or authority, so this node may ",
      "belong to a cluster although its directory is empty: mount its disk; if that is lost, copy ",
      "the secret from another node, name those in --seed-peers, and start with ",
      "--join-as-new-store and without --single-node; for a new cluster, stop that caller first"));
}

ClusterInit::Ports InitPorts(const NodeInfo& node, LocalStore* store,
                             const BootstrapService::Ports& outer) {
  ClusterInit::Ports ports;
  if (outer.last_greeting != nullptr) {
    const auto own = api::SplitHostPort(node.peer_address).value_or(api::HostPort());
    const consensus::Duration wait = api::IsIpAddress(own.host) ? kKnockWait : kKnockWaitAtName;
    ports.check_unclaimed = [outer, wait] {
      std::this_thread::sleep_for(outer.serving_since() + wait - Now());
      absl::Status status = RefuseIfClaimed(outer.last_greeting());
      if (outer.last_refused_peer != nullptr) {
        status.Update(RefuseIfCalledByStranger(outer.last_refused_peer()));
      }
      return status;
    };
  }
  ports.call_peer = BindPeerService(outer.call_peer, kSeedProbeTimeout, kPeerCallTimeout);
  ports.manifest = [store] { return store->manifest(); };
  ports.adopt = [store](const auto& manifest) { return store->Adopt(manifest); };
  ports.is_complete = [store] { return store->storage_dir()->IsInitializationComplete(); };
  ports.mark_complete = [store] { return store->storage_dir()->MarkInitializationComplete(); };
  ports.check_permit = [path = node.init_permit] { return CheckInitPermit(path); };
  ports.new_cluster_id = RandomClusterId;
  return ports;
}

}  // namespace

BootstrapService::BootstrapService(const NodeInfo& node, int first_replicas, LocalStore* store,
                                   WorkScheduler* scheduler, Ports ports)
    : store_(store),
      scheduler_(scheduler),
      ports_(std::move(ports)),
      cluster_init_(InitSelf(node, first_replicas), InitPorts(node, store, ports_)) {}

bool BootstrapService::StartInit() {
  return scheduler_->Add([this] { ports_.finish_init(Init()); });
}

CallResult BootstrapService::Init() {
  const absl::StatusOr<ClusterInit::Result> result = cluster_init_.Init();
  if (!result.ok()) {
    LOG(WARNING) << "The cluster is not initialised: " << result.status().message()
                 << ". event=init-refused";
    return ToResult(result.status());
  }
  if (!AwaitLeaders()) {
    LOG(WARNING) << "The cluster is made, but its first ranges have no leaders yet. Run `rasputin "
                    "doctor`. event=init-slow";
  }
  admin::v1::InitResponse response;
  response.set_cluster_id(result->cluster_id);
  response.set_already_initialized(result->already_initialized);
  return ToResult(response);
}

bool BootstrapService::AwaitLeaders() const {
  for (const consensus::Instant end = Now() + kFirstLeadersWait; Now() < end;) {
    if (ports_.ranges_have_leaders()) return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return false;
}

std::vector<InboundCallMethod> BootstrapService::PeerMethods() {
  return {
      {kProbePath,
       [this](const absl::Cord&, const Done& done) {
         peer::v1::ProbeResponse probe = cluster_init_.Probe();
         probe.set_is_closed(!store_->is_open());
         done(ToResult(probe));
       }},
      {absl::StrCat(kPeerService, "Initialize"),
       [this](const absl::Cord&, const Done& done) {
         AnswerInBackground(done, [this] { return Initialize(); });
       }},
      {absl::StrCat(kPeerService, "Bootstrap"),
       [this](const absl::Cord& body, const Done& done) { OnBootstrap(body, done); }},
      {kJoinPath, [this](const absl::Cord& body, const Done& done) { OnJoin(body, done); }},
  };
}

CallResult BootstrapService::Initialize() {
  const absl::StatusOr<ClusterInit::Result> result = cluster_init_.Initialize();
  if (!result.ok()) return ToResult(result.status());
  peer::v1::InitializeResponse response;
  response.set_cluster_id(result->cluster_id);
  for (const auto& store : result->stores) *response.add_stores() = store;
  return ToResult(response);
}

void BootstrapService::OnBootstrap(const absl::Cord& body, const Done& done) {
  peer::v1::BootstrapRequest request;
  if (!request.ParseFromString(std::string(body))) {
    return done(ToResult(absl::InvalidArgumentError("not a BootstrapRequest")));
  }
  AnswerInBackground(done, [this, request] {
    const absl::Status status = cluster_init_.Bootstrap(request.versioned_manifest());
    return status.ok() ? ToResult(peer::v1::BootstrapResponse()) : ToResult(status);
  });
}

void BootstrapService::OnJoin(const absl::Cord& body, const Done& done) {
  if (!scheduler_->Add([this, body, done] { ports_.start_join(body, kJoinAnswerTime, done); })) {
    done(ToResult(absl::UnavailableError("too much slow work waits already")));
  }
}

void BootstrapService::AnswerInBackground(const Done& done, std::function<CallResult()> work) {
  if (!scheduler_->Add([done, work = std::move(work)] { done(work()); })) {
    done(ToResult(absl::UnavailableError("too many calls of this kind wait already")));
  }
}

}  // namespace rasputin::server
