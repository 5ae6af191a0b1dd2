// Implements store_hosts.h.

#include "server/net/peer/store_hosts.h"

#include <glog/logging.h>

#include <chrono>
#include <cstddef>
#include <optional>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/identity/hosts.h"
#include "consensus/wire/frame.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/tls/handshaker.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr consensus::Duration kLogInterval = std::chrono::seconds(10);
constexpr size_t kShownBytesMax = 300;

template <typename Frame>
std::optional<consensus::wire::Hello> HelloOf(const absl::StatusOr<Frame>& frame) {
  return frame.ok() ? frame->hello : std::nullopt;
}

}  // namespace

void StoreHosts::Set(consensus::StoreId store, const std::string& address) {
  const std::lock_guard<std::mutex> lock(mutex_);
  addresses_[store] = address;
}

void StoreHosts::Remove(consensus::StoreId store) {
  const std::lock_guard<std::mutex> lock(mutex_);
  addresses_.erase(store);
}

absl::Status StoreHosts::Check(const api::Identity& node, const std::string& path,
                               const absl::Cord& message) {
  if (path == kJoinPath) {
    peer::v1::JoinRequest request;
    if (!request.ParseFromString(std::string(message)))
      return absl::InvalidArgumentError("not a JoinRequest");
    return CheckAddress(node, request.store().peer_address(), "the new store would be at");
  }
  if (path != kReplicatePath && path != kLeasesPath) return absl::OkStatus();
  const bool leases = path == kLeasesPath;
  const std::optional<consensus::wire::Hello> hello =
      leases ? HelloOf(consensus::wire::DecodeLeaseFrame(message))
             : HelloOf(consensus::wire::DecodeFrame(message));
  if (!hello.has_value()) return absl::InvalidArgumentError("no greeting");
  return CheckGreeting(node, hello->store, hello->peer_address);
}

// If the announced address were enough, any node could speak for any store by announcing its own.
// It is enough only for a store that has joined since this node last read the list.
absl::Status StoreHosts::CheckGreeting(const api::Identity& node, consensus::StoreId store,
                                       const std::string& announced) {
  std::string known;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (const auto found = addresses_.find(store); found != addresses_.end()) known = found->second;
  }
  const std::string name = absl::StrCat("store ", store.value());
  if (known.empty() && announced.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat(name, " is no other store of the cluster as this node knows it now"));
  }
  absl::Status status;
  if (!known.empty()) status = CheckAddress(node, known, name + " is listed at");
  if (status.ok() && !announced.empty())
    status = CheckAddress(node, announced, name + " announces");
  return status;
}

absl::Status StoreHosts::CheckAddress(const api::Identity& node, const std::string& address,
                                      const std::string& claim) {
  if (api::CoversHost(node, HostOfAddress(address))) return absl::OkStatus();
  const std::string text =
      absl::StrCat(claim, " ", absl::CHexEscape(address.substr(0, kShownBytesMax)),
                   ", but the caller's certificate is for ",
                   absl::StrJoin(node.hosts, ", ").substr(0, kShownBytesMax),
                   "; a node that moves needs a certificate for both its old and its new host");
  if (Now() >= logs_at_.load()) {
    logs_at_ = Now() + kLogInterval;
    LOG(WARNING) << "This node refused the node with the key " << node.key_id << ": " << text
                 << ". event=node-refused";
  }
  return absl::PermissionDeniedError(text);
}

}  // namespace rasputin::server
