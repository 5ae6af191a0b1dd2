// See keyspace_reaper.h.

#include "server/front/services/etcd/leases/keyspace_reaper.h"

#include <chrono>
#include <optional>

#include "absl/strings/cord.h"

namespace rasputin::server {
namespace {

// This is shorter than any time to live, so a new lease is found before it is due.
constexpr std::chrono::milliseconds kReapPeriod(1000);
constexpr Duration kReapRequestTime = std::chrono::seconds(3);

}  // namespace

void KeyspaceReaper::OnLeader(RangeId range, StoreId leader) {
  if (leader == self_ && polled_.insert(range).second) tasks_.Spawn(Poll(range));
}

Task<> KeyspaceReaper::Poll(RangeId range) {
  while (true) {
    const std::optional<ReplicaSummary> replica = store_->FindReplica(now(), range);
    if (!replica.has_value() || replica->descriptor.dropped() ||
        replica->descriptor.collection_type() != type::v1::COLLECTION_TYPE_ETCD ||
        (replica->leader_store.IsSet() && replica->leader_store != self_)) {
      break;
    }
    Instant next = now().boot + kReapPeriod;
    // The child of a split knows no leader until it has started.
    if (replica->leader_store == self_ && replica->descriptor.lost_at() == 0)
      next = co_await Reap(replica->descriptor.collection_id());
    co_await SleepUntil(next);
  }
  polled_.erase(range);
}

Task<Instant> KeyspaceReaper::Reap(uint64_t keyspace) {
  storage::v1::KeyspaceLeaseRead read;
  read.set_kind(storage::v1::KeyspaceLeaseRead::KIND_LIST_DUE);
  read.set_period_ms(static_cast<uint64_t>(kReapPeriod.count()));
  const KeyspaceLeaseReply listed =
      co_await keyspaces_->ReadLeases(keyspace, read, now().boot + kReapRequestTime);
  if (listed.error.has_value()) co_return now().boot + kReapPeriod / 10;
  const Instant next = now().boot + std::chrono::milliseconds(listed.message.again_ms());
  if (listed.message.leases().empty()) co_return next;
  storage::v1::KeyspaceExpire expire;
  expire.set_term(listed.message.state().term());
  for (const auto& due : listed.message.leases()) {
    storage::v1::KeyspaceLease* const lease = expire.add_leases();
    lease->set_id(due.lease().id());
    lease->set_version(due.lease().version());
  }
  // The end of a lease with a million keys takes seconds, and must not be proposed again meanwhile.
  const KeyspaceWriteReply reply = co_await keyspaces_->Write(
      keyspace, kv::Operation::kKeyspaceExpire, absl::Cord(expire.SerializeAsString()),
      now().boot + kReapRequestTime, Instant::max());
  if (!reply.error.has_value() && reply.message.state().term() == expire.term())
    keyspaces_->ReportOf(keyspace).expired_leases += static_cast<uint64_t>(expire.leases_size());
  co_return next;
}

}  // namespace rasputin::server
