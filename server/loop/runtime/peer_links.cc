// Builds the greetings and the streams of peer_links.h.

#include "server/loop/runtime/peer_links.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"
#include "server/net/peer/outbound_stream.h"
#include "server/net/peer/peer_caller.h"

namespace rasputin::server {
namespace {

ReplicateLink::Dropped AddDroppedCounters(MetricsRegistry* registry) {
  const auto add = [registry](const char* kind) {
    return registry->AddCounter("rasputin_peer_dropped_total",
                                "Messages for another store that were dropped because the "
                                "connection was down or its queue was full.",
                                absl::StrCat("kind=\"", kind, "\""));
  };
  return {add("message"), add("request"), add("reply")};
}

}  // namespace

PeerLinks::PeerLinks(std::string own_address, const LeaseRules& rules, MetricsRegistry* registry,
                     EventLoop* loop, LeaseThread* lease_thread, Handshaker* handshaker,
                     size_t queued_bytes_max)
    : own_address_(std::move(own_address)),
      registry_(registry),
      loop_(loop),
      lease_thread_(lease_thread),
      handshaker_(handshaker),
      queued_bytes_max_(queued_bytes_max) {
  hello_.lease_duration = rules.lease_duration;
  hello_.clock_rate_error_max_ppb = rules.clock_rate_error_max_ppb;
  hello_.known_version = range::kNewestClusterVersion;
}

PeerLinks::Initial PeerLinks::MakeInitial(const storage::v1::StoreManifest& manifest,
                                          const std::map<uint64_t, std::string>& addresses,
                                          EventQueue* queue) {
  hello_.cluster = consensus::ClusterId(manifest.cluster_id());
  hello_.store = StoreId(manifest.store_id());
  // Only the receiver checks a greeting, so an older program must find a reason to refuse.
  if (manifest.cluster_version() == range::kOldestClusterVersion) {
    hello_.format = consensus::wire::kFormatOfVersion15;
  }
  queue_ = queue;
  Initial initial;
  for (const auto& [id, address] : addresses) {
    const StoreId store(id);
    initial.links.emplace(store, MakeLink(store, address));
    initial.lease_peers.push_back({HelloTo(store), address, handshaker_});
  }
  return initial;
}

void PeerLinks::Connect(StoreId store, const std::string& address) {
  loop_->SetLink(store, MakeLink(store, address));
  lease_thread_->SetPeer({HelloTo(store), address, handshaker_});
}

void PeerLinks::Disconnect(StoreId store) {
  loop_->DropLink(store);
  lease_thread_->DropPeer(store);
  hosts_.Remove(store);
}

consensus::wire::Hello PeerLinks::HelloTo(StoreId store) const {
  consensus::wire::Hello hello = hello_;
  hello.to_store = store;
  hello.peer_address = own_address_;
  return hello;
}

std::unique_ptr<ReplicateLink> PeerLinks::MakeLink(StoreId store, const std::string& address) {
  hosts_.Set(store, address);
  if (!dropped_.has_value()) dropped_ = AddDroppedCounters(registry_);
  auto link = std::make_unique<ReplicateLink>(
      HelloTo(store), *dropped_, ReplicateLink::Sent(registry_),
      [loop = loop_, leases = lease_thread_, store](const std::vector<uint64_t>& not_sent) {
        leases->DoubtPath(store);
        loop->OnPeerBroken(store, not_sent);
      },
      queued_bytes_max_);
  link->SetStream(OutboundStream::Make(address, kReplicatePath, queue_, link.get(), handshaker_));
  return link;
}

}  // namespace rasputin::server
