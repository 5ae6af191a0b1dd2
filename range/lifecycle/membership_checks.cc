// See membership_checks.h.

#include "range/lifecycle/membership_checks.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::Message;

constexpr int kNoticesMax = 3;

}  // namespace

MembershipChecks::MembershipChecks(consensus::Duration lease_duration, const ReplicaTable* replicas,
                                   Outbox* outbox)
    : lease_duration_(lease_duration), replicas_(replicas), outbox_(outbox) {}

void MembershipChecks::NoteDepartures(const ClockReading& now, const Replica& leader,
                                      const MembershipEffect& effect) {
  for (const auto& member : effect.before.replicas()) {
    const ReplicaId id(member.replica_id());
    if (FindReplica(effect.after, id) != nullptr || id == leader.self()) continue;
    departed_.push_back(
        {leader.range(), leader.self(), id, StoreId(member.store_id()), 0, now.boot});
  }
}

Instant MembershipChecks::NextDeadline() const {
  Instant at = Instant::max();
  for (const Departed& departed : departed_) at = std::min(at, departed.next_at);
  return at;
}

// Notices are not acknowledged. A replica that misses all of them is told when it campaigns.
void MembershipChecks::SendNotices(const ClockReading& now) {
  for (auto it = departed_.begin(); it != departed_.end();) {
    const Replica* sender = replicas_->Find(it->range);
    const bool over = it->tries == kNoticesMax || sender == nullptr || !sender->started() ||
                      sender->self() != it->sender;
    if (over) {
      it = departed_.erase(it);
      continue;
    }
    if (now.boot >= it->next_at) {
      TellRemoved(*sender, it->replica, it->store);
      ++it->tries;
      it->next_at = now.boot + lease_duration_ / 2;
    }
    ++it;
  }
}

// Replica ids are never reused, so an old id that the descriptor lacks has left for good.
bool MembershipChecks::TellIfRemoved(const Replica& replica, const Message& message) {
  const RangeDescriptor& descriptor = replica.descriptor();
  if (!replica.started() || !IsQuestion(message) ||
      message.from.value() >= descriptor.next_replica_id() ||
      FindReplica(descriptor, message.from) != nullptr) {
    return false;
  }
  TellRemoved(replica, message.from, message.from_store);
  return true;
}

void MembershipChecks::AskWhetherMember(const Replica& replica,
                                        const type::v1::ReplicaDescriptor& member) {
  Message message;
  message.range = replica.range();
  message.from = replica.self();
  message.to = ReplicaId(member.replica_id());
  message.from_store = replicas_->store();
  message.to_store = StoreId(member.store_id());
  message.term = replica.group().core().term();
  message.body = consensus::SnapshotAck{0, 0, consensus::SnapshotStatus::kLost};
  outbox_->Post(std::move(message));
}

// Learners and bound followers never ask by themselves. The rotation finds them in the end, and
// idle ranges cost almost nothing.
void MembershipChecks::AskPeriodically(const ClockReading& now) {
  if (now.boot < ask_at_) return;
  ask_at_ = now.boot + lease_duration_;
  AskForFrozen();
  auto it = replicas_->all().upper_bound(asked_last_);
  if (it == replicas_->all().end()) {
    it = replicas_->all().begin();
    ++ask_round_;
  }
  if (it == replicas_->all().end()) return;
  asked_last_ = it->first;
  const Replica& replica = *it->second;
  const int members = replica.descriptor().replicas_size();
  if (!replica.started() || replicas_->Leads(it->first) || members == 0) return;
  const auto& member =
      replica.descriptor().replicas(static_cast<int>(ask_round_ % static_cast<uint64_t>(members)));
  if (member.replica_id() != replica.self().value()) AskWhetherMember(replica, member);
}

void MembershipChecks::TellRemoved(const Replica& sender, ReplicaId replica, StoreId store) {
  Message message;
  message.range = sender.range();
  message.from = sender.self();
  message.to = replica;
  message.from_store = replicas_->store();
  message.to_store = store;
  message.term = sender.group().core().term();
  message.body = consensus::Removed{Generation(sender.descriptor().generation())};
  outbox_->Post(std::move(message));
}

// A replica that stays frozen was probably absorbed on the other stores, so it asks every time.
void MembershipChecks::AskForFrozen() {
  ++frozen_round_;
  for (const auto& [range, replica] : replicas_->all()) {
    const RangeDescriptor& descriptor = replica->descriptor();
    const int members = descriptor.replicas_size();
    if (!descriptor.has_frozen_by() || !replica->started() || members == 0) continue;
    const auto& member =
        descriptor.replicas(static_cast<int>(frozen_round_ % static_cast<uint64_t>(members)));
    if (member.replica_id() != replica->self().value()) AskWhetherMember(*replica, member);
  }
}

bool IsQuestion(const Message& message) {
  const auto* ack = std::get_if<consensus::SnapshotAck>(&message.body);
  if (ack != nullptr) return ack->snapshot_id == 0;  // See AskWhetherMember.
  return std::holds_alternative<consensus::ProbeRequest>(message.body) ||
         std::holds_alternative<consensus::VoteRequest>(message.body) ||
         std::holds_alternative<consensus::PullRequest>(message.body) ||
         std::holds_alternative<consensus::ReleaseQuery>(message.body);
}

}  // namespace rasputin::range
