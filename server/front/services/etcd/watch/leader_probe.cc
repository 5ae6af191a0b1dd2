// See leader_probe.h.

#include "server/front/services/etcd/watch/leader_probe.h"

#include <algorithm>
#include <chrono>

#include "server/front/services/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

constexpr Duration kProbeDuration = std::chrono::seconds(1);

bool ShowsState(const KeyspaceReadReply& reply) {
  return !reply.error.has_value() && !reply.message.state().loading();
}

}  // namespace

uint64_t LeaderProbe::Ask(std::function<void()> wake) {
  if (is_leader_silent_ && revision_ != 0) return answered_;
  const uint64_t ticket = sent_ + 1;
  awaiting_next_.push_back(std::move(wake));
  Refresh();
  return ticket;
}

void LeaderProbe::Refresh() {
  if (sent_ != answered_) return;
  ++sent_;
  awaiting_this_ = std::exchange(awaiting_next_, {});
  tasks_.Spawn(Probe());
}

Task<> LeaderProbe::Probe() {
  KeyspaceReadReply reply = co_await ReadState(/*any_replica=*/false);
  is_leader_silent_ = !ShowsState(reply);
  probed_at_ = scheduler_->now().boot;
  if (is_leader_silent_) {
    reply = co_await ReadState(/*any_replica=*/true);
  } else {
    leader_seen_ = scheduler_->now().boot;
  }
  if (ShowsState(reply)) {
    revision_ = std::max(revision_, reply.message.state().revision());
    compacted_ = std::max(compacted_, reply.message.state().compacted());
    failure_.reset();
    on_state_();
  } else if (revision_ == 0) {
    failure_ = reply.error.value_or(EtcdRefusal(EtcdError::kNoLeader));
  }
  answered_ = sent_;
  for (const auto& wake : std::exchange(awaiting_this_, {})) wake();
  if (!awaiting_next_.empty()) Refresh();
}

Task<KeyspaceReadReply> LeaderProbe::ReadState(bool any_replica) {
  storage::v1::KeyspaceRead read;
  read.set_any_replica(any_replica);
  // A node without a replica has nothing to go on from, so it waits as long as for any call.
  const Duration duration = any_replica && revision_ == 0 ? kEtcdCallDuration : kProbeDuration;
  return keyspaces_->Read(keyspace_, std::move(read), scheduler_->now().boot + duration);
}

}  // namespace rasputin::server
