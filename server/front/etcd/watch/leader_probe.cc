// See leader_probe.h.

#include "server/front/etcd/watch/leader_probe.h"

#include <algorithm>
#include <chrono>

#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

constexpr Duration kProbeDuration = std::chrono::seconds(1);

}  // namespace

uint64_t LeaderProbe::Ask(const ClockReading& now, std::function<void()> wake) {
  if (is_leader_silent_ && revision_ != 0) return answered_;
  const uint64_t ticket = sent_ + 1;
  awaiting_next_.push_back(std::move(wake));
  Refresh(now);
  return ticket;
}

void LeaderProbe::Refresh(const ClockReading& now) {
  if (sent_ != answered_) return;
  ++sent_;
  awaiting_this_ = std::exchange(awaiting_next_, {});
  Send(now, /*any_replica=*/false);
}

void LeaderProbe::Send(const ClockReading& now, bool any_replica) {
  storage::v1::KeyspaceRead read;
  read.set_any_replica(any_replica);
  // A node without a replica has nothing to go on from, so it waits as long as for any call.
  const Duration duration = any_replica && revision_ == 0 ? kEtcdCallDuration : kProbeDuration;
  context_.keyspaces->Read(now, context_.keyspace, std::move(read), now.boot + duration,
                           guard_([this, any_replica](const ClockReading& when, const auto& reply) {
                             OnAnswer(when, any_replica, reply);
                           }));
}

void LeaderProbe::OnAnswer(const ClockReading& now, bool any_replica,
                           const KeyspaceReply<storage::v1::KeyspaceAnswer>& reply) {
  const storage::v1::KeyspaceState& state = reply.message.state();
  const bool failed = reply.error.has_value() || state.loading();
  if (!any_replica) {
    is_leader_silent_ = failed;
    if (failed) return Send(now, /*any_replica=*/true);
    leader_seen_ = now.boot;
  }
  if (!failed) {
    revision_ = std::max(revision_, state.revision());
    compacted_ = std::max(compacted_, state.compacted());
    failure_.reset();
    on_state_(now);
  } else if (revision_ == 0) {
    failure_ = reply.error.value_or(EtcdRefusal(EtcdError::kNoLeader));
  }
  answered_ = sent_;
  for (const auto& wake : std::exchange(awaiting_this_, {})) wake();
  if (!awaiting_next_.empty()) Refresh(now);
}

}  // namespace rasputin::server
