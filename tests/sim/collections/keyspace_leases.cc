// See keyspace_leases.h.

#include "tests/sim/collections/keyspace_leases.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace rasputin::sim::collections::keyspace {

void LeaseClients::Act(const Then& done) {
  const int64_t id = requests_->Lease();
  const uint64_t choice = stage_->random.Below(12);
  if (id == 0 || choice < 2) return Grant(done);
  if (choice == 2) return Revoke(id, done);
  if (choice < 5) return Inspect(id, done);
  Renew(id, done);
}

void LeaseClients::RenewAll() {
  for (const auto& [id, life] : journal_->leases) {
    if (life.reported_gone != kNever || stage_->ending) continue;
    Renew(id,
          [this, lease = id] { stage_->After(kSecond, [this, lease] { Inspect(lease, [] {}); }); });
  }
}

// The leader's clock may be fast, but by less than a hundredth.
void LeaseClients::Promise(int64_t id, RealTime asked, int64_t ttl_seconds) {
  RealTime& until = journal_->leases[id].promised_until;
  until = std::max(until, asked + ttl_seconds * 990 * kMillisecond);
  ++stage_->totals["leases granted or renewed"];
}

void LeaseClients::ReportGone(int64_t id) {
  RealTime& gone = journal_->leases.at(id).reported_gone;
  gone = std::min(gone, stage_->now());
}

void LeaseClients::Grant(const Then& done) {
  pb::LeaseGrantRequest request;
  request.set_id(++last_id_);
  request.set_ttl(2);
  stage_->Call(Rpc::kEtcdLeaseGrant, request,
               [this, done, request, asked = stage_->now()](const Reply& reply) {
                 if (reply.ok()) Promise(request.id(), asked, request.ttl());
                 if (reply.code == absl::StatusCode::kFailedPrecondition)
                   stage_->Violate("Exactly Once", "a new lease got: " + reply.message);
                 done();
               });
}

void LeaseClients::Renew(int64_t id, const Then& done) {
  pb::LeaseKeepAliveRequest request;
  request.set_id(id);
  const auto page = [this, id, asked = stage_->now()](const absl::Cord& bytes) {
    const auto response = Parse<pb::LeaseKeepAliveResponse>(bytes);
    if (response.id() != id) stage_->Violate("Leases", "a renewal names another lease");
    response.ttl() > 0 ? Promise(id, asked, response.ttl()) : ReportGone(id);
    return false;
  };
  const auto stream =
      stage_->Stream(Rpc::kEtcdLeaseKeepAlive, request, page, [done](const Reply&) { done(); });
  stream->input.ended = stage_->random.Chance(0.5);
}

void LeaseClients::Inspect(int64_t id, const Then& done) {
  pb::LeaseTimeToLiveRequest request;
  request.set_id(id);
  const bool gone = journal_->leases.at(id).reported_gone != kNever;
  stage_->Call(Rpc::kEtcdLeaseTimeToLive, request, [this, done, id, gone](const Reply& reply) {
    if (!reply.ok()) return done();
    const bool lives = Parse<pb::LeaseTimeToLiveResponse>(reply.body).ttl() >= 0;
    if (!lives) ReportGone(id);
    if (lives && gone) stage_->Violate("Leases", absl::StrCat("the lease ", id, " has come back"));
    done();
  });
}

void LeaseClients::Revoke(int64_t id, const Then& done) {
  pb::LeaseRevokeRequest request;
  request.set_id(id);
  RealTime& revoked = journal_->leases.at(id).revoked_from;
  revoked = std::min(revoked, stage_->now());
  stage_->Call(Rpc::kEtcdLeaseRevoke, request, [this, done, id](const Reply& reply) {
    if (reply.ok() || reply.message == kNoLease) ReportGone(id);
    done();
  });
}

void LeaseClients::AwaitExpiry() {
  stage_->Insist("the expiry of all leases", [this](const Stage::Tried& tried) {
    stage_->Call(Rpc::kEtcdLeaseLeases, pb::LeaseLeasesRequest(),
                 [this, tried](const Reply& reply) {
                   const bool none =
                       reply.ok() && Parse<pb::LeaseLeasesResponse>(reply.body).leases().empty();
                   for (const auto& [id, life] : journal_->leases) {
                     if (none) ReportGone(id);
                   }
                   tried(none);
                 });
  });
}

}  // namespace rasputin::sim::collections::keyspace
