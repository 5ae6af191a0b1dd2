// See leader_checks.h.

#include "server/front/services/etcd/link/leader_checks.h"

#include <chrono>
#include <utility>

#include "absl/strings/cord.h"
#include "server/front/services/etcd/link/keyspace_link.h"

namespace rasputin::server {
namespace {

// A check is repeated until then, so it ends as soon as a leader has been elected.
constexpr Duration kLeaderCheckDuration = std::chrono::seconds(1);
constexpr Duration kLeaderCheckPeriod = std::chrono::milliseconds(500);
constexpr Duration kLeaderlessPause = std::chrono::milliseconds(20);

}  // namespace

std::optional<bool> LeaderChecks::HasLeader(uint64_t keyspace) {
  const auto [checks, is_new] = checks_.try_emplace(keyspace);
  checks->second.was_asked = true;
  const std::optional<bool> result = checks->second.has_leader;
  if (is_new) tasks_.Spawn(CheckWhileAsked(keyspace));
  return result;
}

Task<> LeaderChecks::AwaitResult(uint64_t keyspace, Instant deadline) {
  while (now().boot < deadline && !HasLeader(keyspace).has_value()) {
    co_await checked_.Wait(deadline);
  }
}

Task<> LeaderChecks::CheckWhileAsked(uint64_t keyspace) {
  Checks& checks = checks_.at(keyspace);
  while (std::exchange(checks.was_asked, false)) {
    RangeCall call = KeyspaceLink::NewRead(keyspace, kv::Operation::kKeyspaceRead, absl::Cord(),
                                           now().boot + kLeaderCheckDuration);
    const RangeAnswer answer = co_await dispatcher_->Send(std::move(call));
    checks.has_leader = answer.outcome() != range::Outcome::kNotLeader;
    checked_.NotifyAll();
    const Duration pause = *checks.has_leader ? kLeaderCheckPeriod : kLeaderlessPause;
    co_await Sleep(pause);
  }
  checks_.erase(keyspace);
}

}  // namespace rasputin::server
