// See lease_owners.h.

#include "tests/sim/transactions/lease_owners.h"

#include <algorithm>
#include <cstdint>
#include <string>

#include "rasputin/lease/v1/lease.pb.h"

namespace rasputin::sim::transactions {

void LeaseOwners::Act(const Then& then) {
  if (latest_ == 0 || stage_->random.Chance(0.3)) return Grant(then);
  Attach(stage_->random.Chance(0.8) ? latest_ : 0, then);
}

void LeaseOwners::Grant(const Then& then) {
  const RealTime ttl =
      stage_->cluster.options().front.client_lease_ttl_min.count() * stage_->random.Between(1, 3);
  lease::v1::GrantRequest request;
  request.set_ttl_ms(ttl / kMillisecond);
  stage_->Call(Rpc::kLeaseGrant, request,
               [this, ttl, then, sent = stage_->now()](const Reply& reply) {
                 if (!reply.ok()) return then();
                 latest_ = Parse<lease::v1::GrantResponse>(reply.body).lease_id();
                 if (stage_->journal.leases.count(latest_) != 0)
                   stage_->Violate("Client Leases", "two leases have one id");
                 ++stage_->totals["client leases"];
                 Promise(latest_, sent, ttl);
                 Tend(latest_, ttl);
                 Attach(latest_, then);
               });
}

// No plan requires a leased key to be present and also writes it: the judge allows for an unseen
// deletion before each write that has not read the key's version.
void LeaseOwners::Attach(uint64_t lease, const Then& then) {
  const std::string key = Stage::Key(stage_->SomeGroup(), "leased");
  Plan plan;
  plan.operations.writes = {{key, "", 0, lease}};
  if (stage_->random.Chance(0.6)) {
    plan.method = Rpc::kKvSet;
  } else {
    plan.conditions = {Condition{{Fact{key}}}};
    plan.otherwise.gets = {key};
  }
  writer_->Submit("write of a leased key", plan, [then](const Op&) { then(); });
}

void LeaseOwners::Tend(uint64_t lease, RealTime ttl) {
  stage_->After(stage_->random.Between(ttl / 10, ttl), [this, lease, ttl] {
    if (stage_->ending || stage_->journal.leases[lease].found_ended != kNever) return;
    if (stage_->random.Chance(0.1)) return;
    if (stage_->random.Chance(0.1)) Revoke(lease);
    KeepAlive(lease, ttl);
    Tend(lease, ttl);
  });
}

void LeaseOwners::KeepAlive(uint64_t lease, RealTime ttl) {
  lease::v1::KeepAliveRequest request;
  request.set_lease_id(lease);
  stage_->Call(Rpc::kLeaseKeepAlive, request,
               [this, lease, ttl, sent = stage_->now()](const Reply& reply) {
                 LeaseLife& life = stage_->journal.leases[lease];
                 if (reply.reason == v1::ERROR_REASON_NOT_FOUND)
                   life.found_ended = std::min(life.found_ended, stage_->now());
                 if (!reply.ok()) return;
                 if (std::min(life.found_ended, life.revoke_answered) < sent)
                   stage_->Violate("Client Leases", "a lease is kept alive after its end");
                 Promise(lease, sent, ttl);
               });
}

void LeaseOwners::Revoke(uint64_t lease) {
  LeaseLife* life = &stage_->journal.leases[lease];
  life->revoke_sent = std::min(life->revoke_sent, stage_->now());
  lease::v1::RevokeRequest request;
  request.set_lease_id(lease);
  stage_->Call(Rpc::kLeaseRevoke, request, [this, life](const Reply& reply) {
    if (reply.ok()) life->revoke_answered = std::min(life->revoke_answered, stage_->now());
  });
}

void LeaseOwners::Promise(uint64_t lease, RealTime sent, RealTime ttl) {
  RealTime& until = stage_->journal.leases[lease].promised_until;
  until = std::max(until, sent + ttl);
}

}  // namespace rasputin::sim::transactions
