// See lease_service.h.

#include "server/front/services/etcd/leases/lease_service.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "server/front/calls/admin_message.h"
#include "server/front/services/etcd/leases/keep_alive_stream.h"
#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

// These two are etcd's.
constexpr int64_t kTtlSecondsMin = 2;
constexpr int64_t kTtlSecondsMax = 9'000'000'000;
// Each lease takes memory at its leader.
constexpr uint64_t kKeyspaceLeasesMax = 2'000'000;
// This many grants and revocations of one keyspace are under way at a time, so that other writes
// pass.
constexpr uint64_t kLeaseChangesAtOnce = 256;
// This many lists of several pages are gathered at a time.
constexpr uint64_t kLeaseListingsAtOnce = 2;

}  // namespace

LeaseService::LeaseService(PartList* parts, CallTable* calls, Keyspaces* keyspaces)
    : EtcdService(parts, calls, keyspaces), listings_(scheduler_, kLeaseListingsAtOnce) {}

Task<BudgetQueue::Share> LeaseService::AwaitShareToChange(const KeyspaceCall& call) {
  BudgetQueue& budget =
      changes_.try_emplace(call.keyspace, scheduler_, kLeaseChangesAtOnce).first->second;
  return budget.Take(1, call.id, call.deadline);
}

Task<CallResult> LeaseService::LeaseGrant(KeyspaceCall call,
                                          etcdserverpb::LeaseGrantRequest request) {
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  if (keyspaces_->items().CheckQuota(call.keyspace).has_value()) {
    co_return EtcdRefusal(EtcdError::kNoSpace);
  }
  if (request.ttl() > kTtlSecondsMax) co_return EtcdRefusal(EtcdError::kLeaseTtlTooLarge);
  if (keyspaces_->ReportOf(call.keyspace).state.leases() >= kKeyspaceLeasesMax) {
    // The read refreshes this node's count, which would otherwise refuse grants for good.
    co_await keyspaces_->Read(call.keyspace, storage::v1::KeyspaceRead(), deadline);
    co_return EtcdRefusal(EtcdError::kTooManyLeases,
                          "the keyspace has all the leases that it may have: let keys share "
                          "leases, or revoke some");
  }
  const int64_t ttl = std::max(request.ttl(), kTtlSecondsMin);
  const bool chooses_id = request.id() == 0;
  storage::v1::KeyspaceLeaseChange grant;
  *grant.mutable_caller() = keyspaces_->CallerOf(call.id, call.collection);
  grant.mutable_caller()->clear_writable();
  grant.set_ttl_ms(static_cast<uint64_t>(ttl) * 1000);
  const BudgetQueue::Share share = co_await AwaitShareToChange(call);
  if (!share) co_return EtcdRefusal(EtcdError::kTimeout);
  KeyspaceWriteReply reply;
  do {
    grant.set_id(chooses_id ? keyspaces_->NewLeaseId(now()) : request.id());
    reply =
        co_await keyspaces_->Write(call.keyspace, kv::Operation::kKeyspaceGrant,
                                   absl::Cord(grant.SerializeAsString()), deadline, call.deadline);
  } while (chooses_id && reply.message.refusal() == storage::v1::KEYSPACE_REFUSAL_LEASE_EXISTS);
  if (reply.error.has_value()) co_return *reply.error;
  etcdserverpb::LeaseGrantResponse response;
  keyspaces_->FillHeader(call.keyspace, reply.message.state().revision(),
                         response.mutable_header());
  response.set_id(grant.id());
  response.set_ttl(ttl);
  co_return OkResult(response);
}

Task<CallResult> LeaseService::LeaseRevoke(KeyspaceCall call,
                                           etcdserverpb::LeaseRevokeRequest request) {
  storage::v1::KeyspaceLeaseChange change;
  *change.mutable_caller() = keyspaces_->CallerOf(call.id, call.collection);
  change.set_id(request.id());
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  const BudgetQueue::Share share = co_await AwaitShareToChange(call);
  if (!share) co_return EtcdRefusal(EtcdError::kTimeout);
  const KeyspaceWriteReply reply =
      co_await keyspaces_->Write(call.keyspace, kv::Operation::kKeyspaceRevoke,
                                 absl::Cord(change.SerializeAsString()), deadline, call.deadline);
  if (reply.error.has_value()) co_return *reply.error;
  etcdserverpb::LeaseRevokeResponse response;
  keyspaces_->FillHeader(call.keyspace, reply.message.state().revision(),
                         response.mutable_header());
  co_return OkResult(response);
}

Task<CallResult> LeaseService::LeaseKeepAlive(KeyspaceCall call) {
  KeepAliveStream stream(scheduler_, calls_, keyspaces_, std::move(call));
  co_return co_await stream.Serve();
}

Task<CallResult> LeaseService::LeaseTimeToLive(KeyspaceCall call,
                                               etcdserverpb::LeaseTimeToLiveRequest request) {
  const Instant deadline = EtcdStepDeadline(now(), call.deadline);
  storage::v1::KeyspaceLeaseRead read;
  read.set_kind(storage::v1::KeyspaceLeaseRead::KIND_DESCRIBE);
  read.add_ids(request.id());
  *read.mutable_caller() = keyspaces_->CallerOf(call.id, call.collection);
  read.mutable_caller()->clear_writable();
  const KeyspaceLeaseReply reply =
      co_await keyspaces_->ReadLeases(call.keyspace, read, deadline, call.deadline);
  if (reply.error.has_value()) co_return *reply.error;
  if (reply.message.leases().empty()) co_return EtcdRefusal(EtcdError::kTimeout);
  const auto& countdown = reply.message.leases(0);
  const bool exists = countdown.refusal() == storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED;
  if (!exists && countdown.refusal() != storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND) {
    co_return EtcdRefusal(countdown.refusal());
  }
  etcdserverpb::LeaseTimeToLiveResponse response;
  keyspaces_->FillHeader(call.keyspace, reply.message.state().revision(),
                         response.mutable_header());
  response.set_id(request.id());
  response.set_ttl(exists ? static_cast<int64_t>(countdown.remaining_ms() / 1000) : -1);
  response.set_grantedttl(static_cast<int64_t>(countdown.lease().ttl_ms() / 1000));
  if (!exists || !request.keys()) co_return OkResult(response);
  co_return co_await ListAttached(&call, std::move(response));
}

// A user of the cluster sees the keys that he may read, and an etcd user all keys or none.
Task<CallResult> LeaseService::ListAttached(const KeyspaceCall* call,
                                            etcdserverpb::LeaseTimeToLiveResponse response) {
  CallResult result = OkResult(response);
  BudgetQueue::Share share;
  storage::v1::KeyspaceRead read;
  read.mutable_attached()->set_id(response.id());
  keyspaces_->NameEtcdUser(call->id, &read);
  while (true) {
    const KeyspaceReadReply reply = co_await keyspaces_->Read(
        call->keyspace, read, EtcdStepDeadline(now(), call->deadline), call->deadline);
    if (reply.error.has_value()) co_return *reply.error;
    etcdserverpb::LeaseTimeToLiveResponse part;
    for (const std::string& key : reply.message.attached()) {
      if (keyspaces_->MayRead(call->id, call->collection, IntervalOfKeys(key, ""))) {
        part.add_keys(key);
      } else if (read.has_visitor()) {
        co_return EtcdRefusal(EtcdError::kPermissionDenied);
      }
    }
    result.body.Append(part.SerializeAsString());
    if (!reply.message.more()) co_return std::move(result);
    read.mutable_attached()->set_start(reply.message.resume_key());
    if (!share) share = co_await listings_.Take(1, call->id, call->deadline);
    if (!share) co_return EtcdRefusal(EtcdError::kTimeout);
  }
}

Task<CallResult> LeaseService::LeaseLeases(KeyspaceCall call,
                                           etcdserverpb::LeaseLeasesRequest /*request*/) {
  CallResult result;
  BudgetQueue::Share share;
  storage::v1::KeyspaceRead read;
  read.set_leases_from(0);
  keyspaces_->NameEtcdUser(call.id, &read);
  while (true) {
    const KeyspaceReadReply reply = co_await keyspaces_->Read(
        call.keyspace, read, EtcdStepDeadline(now(), call.deadline), call.deadline);
    if (reply.error.has_value()) co_return *reply.error;
    const storage::v1::KeyspaceAnswer& page = reply.message;
    if (page.state().loading()) co_return EtcdRefusal(storage::v1::KEYSPACE_REFUSAL_LOADING);
    etcdserverpb::LeaseLeasesResponse part;
    if (!page.more()) {
      keyspaces_->FillHeader(call.keyspace, page.state().revision(), part.mutable_header());
    }
    for (const storage::v1::KeyspaceLease& lease : page.leases()) {
      part.add_leases()->set_id(lease.id());
      read.set_leases_from(static_cast<uint64_t>(lease.id()) + 1);
    }
    result.body.Append(part.SerializeAsString());
    if (!page.more()) co_return std::move(result);
    if (!share) share = co_await listings_.Take(1, call.id, call.deadline);
    if (!share) co_return EtcdRefusal(EtcdError::kTimeout);
  }
}

}  // namespace rasputin::server
