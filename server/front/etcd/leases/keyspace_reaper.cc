// See keyspace_reaper.h.

#include "server/front/etcd/leases/keyspace_reaper.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

namespace rasputin::server {
namespace {

// This is shorter than any time to live, so a new lease is found before it is due.
constexpr std::chrono::milliseconds kReapPeriod(1000);
constexpr Duration kReapRequestTime = std::chrono::seconds(3);

}  // namespace

void KeyspaceReaper::OnLeader(RangeId range, StoreId leader) {
  if (leader == keyspaces_->items().dispatcher().self()) newly_led_.insert(range);
}

bool KeyspaceReaper::Run(const ClockReading& now) {
  if (!HasWork()) return false;
  for (const RangeId range : std::exchange(newly_led_, {})) {
    if (polled_.insert(range).second) Poll(now, range);
  }
  return true;
}

void KeyspaceReaper::PollAt(const ClockReading& now, Instant at, RangeId range) {
  keyspaces_->items().dispatcher().After(
      now, std::max(at - now.boot, Duration::zero()),
      [this, range](const ClockReading& when) { Poll(when, range); });
}

void KeyspaceReaper::Poll(const ClockReading& now, RangeId range) {
  const std::optional<ReplicaSummary> replica = keyspaces_->store().FindReplica(now, range);
  const StoreId self = keyspaces_->items().dispatcher().self();
  if (!replica.has_value() || replica->descriptor.dropped() ||
      replica->descriptor.collection_type() != type::v1::COLLECTION_TYPE_ETCD ||
      (replica->leader_store.IsSet() && replica->leader_store != self)) {
    polled_.erase(range);
    return;
  }
  // The child of a split knows no leader until it has started.
  if (replica->leader_store != self) return PollAt(now, now.boot + kReapPeriod, range);
  const uint64_t keyspace = replica->descriptor.collection_id();
  storage::v1::KeyspaceLeaseRead read;
  read.set_kind(storage::v1::KeyspaceLeaseRead::KIND_LIST_DUE);
  read.set_period_ms(static_cast<uint64_t>(kReapPeriod.count()));
  auto then = [this, range, keyspace](
                  const ClockReading& when,
                  const KeyspaceReply<storage::v1::KeyspaceLeaseAnswer>& reply) {
    if (reply.error.has_value()) return PollAt(when, when.boot + kReapPeriod / 10, range);
    const Instant next = when.boot + std::chrono::milliseconds(reply.message.again_ms());
    if (reply.message.leases().empty()) return PollAt(when, next, range);
    storage::v1::KeyspaceExpire expire;
    expire.set_term(reply.message.state().term());
    for (const auto& due : reply.message.leases()) {
      storage::v1::KeyspaceLease* const lease = expire.add_leases();
      lease->set_id(due.lease().id());
      lease->set_version(due.lease().version());
    }
    Expire(when, range, keyspace, absl::Cord(expire.SerializeAsString()), next);
  };
  keyspaces_->ReadLeases(now, keyspace, read, now.boot + kReapRequestTime, std::move(then));
}

void KeyspaceReaper::Expire(const ClockReading& now, RangeId range, uint64_t keyspace,
                            const absl::Cord& command, Instant next) {
  auto then = [this, range, keyspace, command, next](
                  const ClockReading& when,
                  const KeyspaceReply<storage::v1::KeyspaceResult>& reply) {
    if (reply.error.has_value() || !reply.message.more()) return PollAt(when, next, range);
    Expire(when, range, keyspace, command, next);
  };
  keyspaces_->Write(now, keyspace, kv::Operation::kKeyspaceExpire, command,
                    now.boot + kReapRequestTime, std::move(then));
}

}  // namespace rasputin::server
