// Implements the repeated attempts of join_loop.h.

#include "server/node/bootstrap/join_loop.h"

#include <glog/logging.h>

#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/node/bootstrap/bootstrap_plan.h"
#include "server/node/bootstrap/random_id.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::milliseconds kJoinPeriod = std::chrono::seconds(1);

std::string DescribePermittedWait(const std::vector<std::string>& silent_seeds) {
  const std::string lead = "this node does not belong to a cluster yet, and ";
  const std::string rule =
      "only the first seed creates a cluster, and only with its --init-permit, which it does not "
      "get again after a loss of all disks; see `rasputin kubernetes start --help`";
  if (silent_seeds.empty()) return absl::StrCat(lead, "no seed that answers does: ", rule);
  return absl::StrCat(lead, "these seeds do not answer: ", absl::StrJoin(silent_seeds, ", "),
                      "; start them (in Kubernetes, `kubectl describe pod NAME` says why one is "
                      "pending, and deploy/laptop fits one machine); ",
                      rule);
}

ClusterJoin::Self JoinSelf(const NodeInfo& node) {
  ClusterJoin::Self self;
  self.store = node.Descriptor();
  self.seeds = node.seeds;
  self.as_new_store = node.join_as_new_store;
  self.token = RandomId();
  return self;
}

// GetStatus waits up to a second for the directory, and another one for the stores.
constexpr std::chrono::seconds kStatusTimeout(3);

ClusterJoin::Ports JoinPorts(LocalStore* store, ClusterInit* init, const PeerCaller& call_peer) {
  ClusterJoin::Ports ports;
  ports.call_peer =
      BindPeerService(call_peer, ClusterJoin::kProbeTimeout, ClusterJoin::kJoinTimeout);
  ports.read_version =
      [call_peer](const peer::v1::ProbeResponse& seed) -> absl::StatusOr<uint32_t> {
    admin::v1::GetStatusResponse status;
    const absl::Status asked = call_peer(seed.client_address(), kGetStatusPath,
                                         admin::v1::GetStatusRequest(), &status, kStatusTimeout);
    if (asked.ok() && status.cluster_id() == seed.cluster_id() && status.has_upgrade())
      return status.upgrade().cluster_version();
    return absl::UnavailableError(absl::StrCat(
        "its client port ", seed.client_address(), " has not told the cluster version (",
        asked.message(), "): let this node reach that port, or upgrade the seed first"));
  };
  ports.has_store = [store] { return store->manifest().has_value(); };
  ports.adopt = [store](const auto& manifest) { return store->Adopt(manifest); };
  ports.finish_init = [init] { init->Init().IgnoreError(); };
  ports.report_lost = [init](uint64_t cluster) { init->ReportLost(cluster).IgnoreError(); };
  return ports;
}

}  // namespace

JoinLoop::JoinLoop(NodeInfo node, LocalStore* store, ClusterInit* init, WorkScheduler* scheduler,
                   Ports ports)
    : node_(std::move(node)),
      store_(store),
      init_(init),
      scheduler_(scheduler),
      ports_(std::move(ports)),
      join_(JoinSelf(node_), JoinPorts(store, init, ports_.call_peer)) {}

void JoinLoop::Schedule(std::chrono::milliseconds wait) {
  scheduler_->AddAfter(wait, [this] { Attempt(); });
}

void JoinLoop::Attempt() {
  if (scheduler_->shutting_down() || store_->is_open() || store_->is_blocked()) return;
  const std::optional<storage::v1::StoreManifest> manifest = store_->manifest();
  if (manifest.has_value()) {
    // The store has its identity but could not be opened. A founding store is left to the next call
    // of Init.
    if (!manifest->joined()) return;
    const absl::Status opened = store_->Adopt(*manifest);
    if (absl::IsDataLoss(opened)) return ports_.fatal(opened);
    if (!opened.ok()) ReportWaiting(std::string(opened.message()), /*soon=*/false);
  } else {
    const ClusterJoin::Result result = join_.Try();
    silent_seeds_ = result.silent_seeds;
    if (store_->is_open()) {
      LOG(INFO) << "This node belongs to cluster " << store_->manifest()->cluster_id()
                << " now. event=cluster-joined";
    } else if (!store_->manifest().has_value()) {
      ReportWaiting(result.text, result.transient);
    }
  }
  if (const std::string lost = init_->lost(); !lost.empty()) ports_.set_lost(lost);
  Schedule(kJoinPeriod);
}

void JoinLoop::ReportWaiting(const std::string& why, bool soon) {
  const std::string text = node_.init_permit.empty() || !why.empty()
                               ? DescribeAwaited(node_.given_seeds, node_.peer_address, why)
                               : DescribePermittedWait(silent_seeds_);
  ports_.set_awaited(text, soon);
  // The report before the first attempt is not logged, because the start logs its own advice.
  const bool tried = !node_.given_seeds.empty() && (!soon || !why.empty());
  if (tried && text != logged_text_)
    LOG(WARNING) << "Clients must wait: " << text << ". event=cluster-awaited";
  if (tried) logged_text_ = text;
  const std::lock_guard<std::mutex> lock(text_mutex_);
  waiting_text_ = text;
}

std::string JoinLoop::waiting_text() const {
  const std::lock_guard<std::mutex> lock(text_mutex_);
  return waiting_text_;
}

}  // namespace rasputin::server
