// See lease_listings.h.

#include "server/front/etcd/leases/lease_listings.h"

#include <cstdint>
#include <string>
#include <utility>

#include "etcd/rpc.pb.h"
#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

constexpr size_t kLeaseListingBytesMax = 64 << 20;

}  // namespace

void LeaseListings::TimeToLive(const ClockReading& now, CallId id, const ClientCall& call,
                               const type::v1::Collection& keyspace) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  if (auto refusal = ParseEtcdRequest(call.request, &request)) return Finish(id, *refusal);
  listings_[id] = {keyspace, call.deadline, {}};
  storage::v1::KeyspaceLeaseRead read;
  read.set_kind(storage::v1::KeyspaceLeaseRead::KIND_DESCRIBE);
  read.add_ids(request.id());
  auto then = [this, id, request](const ClockReading& when,
                                  const KeyspaceReply<storage::v1::KeyspaceLeaseAnswer>& reply) {
    const auto found = listings_.find(id);
    if (found == listings_.end()) return;
    if (reply.error.has_value()) return Finish(id, *reply.error);
    if (reply.message.leases().empty()) return Finish(id, EtcdRefusal(EtcdError::kTimeout));
    const auto& countdown = reply.message.leases(0);
    const bool exists = countdown.refusal() == storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED;
    if (!exists && countdown.refusal() != storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND) {
      return Finish(id, EtcdRefusal(countdown.refusal()));
    }
    etcdserverpb::LeaseTimeToLiveResponse response;
    keyspaces_->FillHeader(found->second.keyspace.id(), reply.message.state().revision(),
                           response.mutable_header());
    response.set_id(request.id());
    response.set_ttl(exists ? static_cast<int64_t>(countdown.remaining_ms() / 1000) : -1);
    response.set_grantedttl(static_cast<int64_t>(countdown.lease().ttl_ms() / 1000));
    if (!exists || !request.keys()) {
      Cancel(id);
      return keyspaces_->Answer(id, response);
    }
    Append(response, &found->second);
    storage::v1::KeyspaceRead keys;
    keys.mutable_attached()->set_id(request.id());
    ReadPage(when, id, keys);
  };
  keyspaces_->ReadLeases(now, keyspace.id(), read, call.deadline, std::move(then));
}

void LeaseListings::Leases(const ClockReading& now, CallId id, const ClientCall& call,
                           const type::v1::Collection& keyspace) {
  etcdserverpb::LeaseLeasesRequest request;
  if (auto refusal = ParseEtcdRequest(call.request, &request)) return Finish(id, *refusal);
  listings_[id] = {keyspace, call.deadline, {}};
  storage::v1::KeyspaceRead read;
  read.set_leases_from(0);
  ReadPage(now, id, read);
}

void LeaseListings::ReadPage(const ClockReading& now, CallId id,
                             const storage::v1::KeyspaceRead& read) {
  const Listing& listing = listings_.at(id);
  keyspaces_->Read(now, listing.keyspace.id(), read, listing.deadline,
                   [this, id, read](const ClockReading& when, const auto& reply) {
                     OnPage(when, id, read, reply);
                   });
}

void LeaseListings::OnPage(const ClockReading& now, CallId id, storage::v1::KeyspaceRead read,
                           const KeyspaceReply<storage::v1::KeyspaceAnswer>& reply) {
  const auto found = listings_.find(id);
  if (found == listings_.end()) return;
  if (reply.error.has_value()) return Finish(id, *reply.error);
  Listing& listing = found->second;
  const storage::v1::KeyspaceAnswer& page = reply.message;
  if (read.has_attached()) {
    etcdserverpb::LeaseTimeToLiveResponse part;
    for (const std::string& key : page.attached()) {
      if (keyspaces_->MayRead(id, listing.keyspace, IntervalOfKeys(key, ""))) part.add_keys(key);
    }
    Append(part, &listing);
    read.mutable_attached()->set_start(page.resume_key());
  } else {
    etcdserverpb::LeaseLeasesResponse part;
    if (!page.more()) {
      keyspaces_->FillHeader(listing.keyspace.id(), page.state().revision(), part.mutable_header());
    }
    for (const storage::v1::KeyspaceLease& lease : page.leases()) {
      part.add_leases()->set_id(lease.id());
      read.set_leases_from(static_cast<uint64_t>(lease.id()) + 1);
    }
    Append(part, &listing);
  }
  if (!page.more()) return Finish(id, {absl::StatusCode::kOk, "", listing.response, ""});
  if (bytes_ > kLeaseListingBytesMax) {
    return Finish(id, EtcdRefusal(EtcdError::kTooManyRequests,
                                  "the lists of leases at this node hold all the memory that they "
                                  "may: ask for fewer at a time"));
  }
  ReadPage(now, id, read);
}

void LeaseListings::Append(const google::protobuf::MessageLite& part, Listing* listing) {
  std::string bytes = part.SerializeAsString();
  bytes_ += bytes.size();
  listing->response.Append(std::move(bytes));
}

void LeaseListings::Finish(CallId id, CallResult result) {
  Cancel(id);
  keyspaces_->calls().Finish(id, std::move(result));
}

void LeaseListings::Cancel(CallId id) {
  if (const auto gone = listings_.extract(id); !gone.empty()) {
    bytes_ -= gone.mapped().response.size();
  }
}

}  // namespace rasputin::server
