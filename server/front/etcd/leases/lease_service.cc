// See lease_service.h. This file has grants and revocations, and hands the other calls on.

#include "server/front/etcd/leases/lease_service.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "etcd/rpc.pb.h"
#include "server/front/etcd/leases/keep_alive_streams.h"
#include "server/front/etcd/leases/keyspace_reaper.h"
#include "server/front/etcd/leases/lease_listings.h"
#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

// These two are etcd's.
constexpr int64_t kTtlSecondsMin = 2;
constexpr int64_t kTtlSecondsMax = 9'000'000'000;
// Each lease takes memory at its leader.
constexpr uint64_t kKeyspaceLeasesMax = 2'000'000;

class EtcdLeases final : public EtcdService {
 public:
  explicit EtcdLeases(Keyspaces* keyspaces)
      : keyspaces_(keyspaces), streams_(keyspaces), listings_(keyspaces), reaper_(keyspaces) {}

  void Start(const ClockReading& now, CallId id, ClientCall call,
             const type::v1::Collection& keyspace) override {
    if (call.method == Method::kEtcdLeaseKeepAlive) return streams_.Start(now, id, call, keyspace);
    call.deadline = std::min<Instant>(call.deadline, now.boot + kEtcdCallDuration);
    if (call.method == Method::kEtcdLeaseTimeToLive) {
      return listings_.TimeToLive(now, id, call, keyspace);
    }
    if (call.method == Method::kEtcdLeaseLeases) return listings_.Leases(now, id, call, keyspace);
    Change change{id, keyspace.id(), call.deadline, {}};
    *change.body.mutable_caller() = keyspaces_->CallerOf(id, keyspace);
    if (call.method == Method::kEtcdLeaseGrant) return StartGrant(now, call.request, change);
    CHECK(call.method == Method::kEtcdLeaseRevoke);
    etcdserverpb::LeaseRevokeRequest request;
    if (auto refusal = ParseEtcdRequest(call.request, &request)) return Finish(id, *refusal);
    if (request.id() == 0) return Finish(id, EtcdRefusal(EtcdError::kLeaseNotFound));
    change.body.set_id(request.id());
    Revoke(now, change, /*has_begun=*/false);
  }
  void Resume(const ClockReading& now, CallId id) override { streams_.Resume(now, id); }
  void Cancel(CallId id) override {
    streams_.Cancel(id);
    listings_.Cancel(id);
  }
  void OnLeader(RangeId range, StoreId leader) override { reaper_.OnLeader(range, leader); }
  bool Run(const ClockReading& now) override { return reaper_.Run(now); }
  bool HasWork() const override { return reaper_.HasWork(); }

 private:
  using Reply = KeyspaceReply<storage::v1::KeyspaceResult>;
  struct Change {
    CallId call = 0;
    uint64_t keyspace = 0;
    Instant deadline;
    storage::v1::KeyspaceLeaseChange body;
  };

  void Finish(CallId id, CallResult result) { keyspaces_->calls().Finish(id, std::move(result)); }
  void Send(const ClockReading& now, kv::Operation operation, const Change& change,
            Keyspaces::Then<storage::v1::KeyspaceResult> then) {
    keyspaces_->Write(now, change.keyspace, operation, absl::Cord(change.body.SerializeAsString()),
                      change.deadline, std::move(then));
  }

  void StartGrant(const ClockReading& now, const absl::Cord& bytes, Change change) {
    etcdserverpb::LeaseGrantRequest request;
    if (auto refusal = ParseEtcdRequest(bytes, &request)) return Finish(change.call, *refusal);
    if (keyspaces_->items().CheckQuota(change.keyspace).has_value()) {
      return Finish(change.call, EtcdRefusal(EtcdError::kNoSpace));
    }
    if (request.ttl() > kTtlSecondsMax) {
      return Finish(change.call, EtcdRefusal(EtcdError::kLeaseTtlTooLarge));
    }
    if (keyspaces_->ReportOf(change.keyspace).state.leases() < kKeyspaceLeasesMax) {
      change.body.set_ttl_ms(static_cast<uint64_t>(std::max(request.ttl(), kTtlSecondsMin)) * 1000);
      return Grant(now, std::move(change), request.id());
    }
    // The read refreshes this node's count, which would otherwise refuse grants for good.
    keyspaces_->Read(now, change.keyspace, {}, change.deadline,
                     [this, call = change.call](const ClockReading&, const auto&) {
                       Finish(call, EtcdRefusal(EtcdError::kTooManyRequests,
                                                "the keyspace has all the leases that it may have: "
                                                "let keys share leases, or revoke some"));
                     });
  }

  // If `wanted` is 0, the node chooses the id.
  void Grant(const ClockReading& now, Change change, int64_t wanted) {
    change.body.set_id(wanted != 0 ? wanted : keyspaces_->NewLeaseId(now));
    auto then = [this, change, wanted](const ClockReading& when, const Reply& reply) {
      if (wanted == 0 && reply.message.refusal() == storage::v1::KEYSPACE_REFUSAL_LEASE_EXISTS) {
        return Grant(when, change, wanted);
      }
      if (reply.error.has_value()) return Finish(change.call, *reply.error);
      etcdserverpb::LeaseGrantResponse response;
      keyspaces_->FillHeader(change.keyspace, reply.message.state().revision(),
                             response.mutable_header());
      response.set_id(change.body.id());
      response.set_ttl(static_cast<int64_t>(change.body.ttl_ms() / 1000));
      keyspaces_->Answer(change.call, response);
    };
    Send(now, kv::Operation::kKeyspaceGrant, change, std::move(then));
  }

  // A lease with very many keys takes several commands, which go on even if the client has left.
  void Revoke(const ClockReading& now, const Change& change, bool has_begun) {
    auto then = [this, change, has_begun](const ClockReading& when, const Reply& reply) {
      const bool gone = reply.message.refusal() == storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND;
      if (reply.error.has_value() && !(has_begun && gone)) {
        // Once keys are deleted, no refusal may say that nothing was executed.
        return Finish(change.call, has_begun ? EtcdRefusal(EtcdError::kTimeout) : *reply.error);
      }
      if (reply.message.more()) {
        Change rest = change;
        rest.deadline = when.boot + kEtcdCallDuration;
        return Revoke(when, rest, /*has_begun=*/true);
      }
      etcdserverpb::LeaseRevokeResponse response;
      keyspaces_->FillHeader(change.keyspace, reply.message.state().revision(),
                             response.mutable_header());
      keyspaces_->Answer(change.call, response);
    };
    Send(now, kv::Operation::kKeyspaceRevoke, change, std::move(then));
  }

  Keyspaces* const keyspaces_;
  KeepAliveStreams streams_;
  LeaseListings listings_;
  KeyspaceReaper reaper_;
};

}  // namespace

std::unique_ptr<EtcdService> NewLeaseService(Keyspaces* keyspaces) {
  return std::make_unique<EtcdLeases>(keyspaces);
}

}  // namespace rasputin::server
