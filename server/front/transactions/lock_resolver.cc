// See lock_resolver.h.

#include "server/front/transactions/lock_resolver.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "kv/format/key.h"
#include "kv/locks/lock_rows.h"
#include "kv/txn/answer.h"

namespace rasputin::server {
namespace {

using storage::v1::TxnAttempt;
using storage::v1::TxnCheckResult;
using storage::v1::TxnResolve;

// Returns the full key that a lock row belongs to.
std::string LockedKey(absl::string_view row_key) {
  absl::string_view escaped = row_key.substr(9);
  std::string user_key;
  kv::ConsumeEscaped(&escaped, &user_key);
  return kv::FullKey(kv::ReadFixed64(row_key.substr(1)), user_key);
}

}  // namespace

bool LockResolver::Run(const ClockReading& now) {
  if (store_->StaleLocksDue() > now.boot) return false;
  const std::vector<range::StaleLock> locks = store_->TakeStaleLocks(now);
  for (const range::StaleLock& stale : locks) TakeUp(stale);
  return !locks.empty();
}

void LockResolver::TakeUp(const range::StaleLock& stale) {
  storage::v1::TxnLock lock;
  if (reported_.size() >= options_->transactions.transactions_max ||
      !kv::DecodeLock(stale.row, &lock).ok())
    return;
  const auto [sites, is_new] = reported_.try_emplace(kv::IdOf(lock.attempt()));
  sites->second[stale.range].key = LockedKey(stale.row_key);
  if (!is_new) return;
  TxnResolve resolve;
  *resolve.mutable_attempt() = lock.attempt();
  resolve.set_home(lock.home());
  resolve.set_by_finisher(true);
  tasks_.Spawn(Finish(std::move(resolve), lock.vote().version()));
}

Task<> LockResolver::Finish(TxnResolve resolve, uint64_t voted_at) {
  const TxnAttempt attempt = resolve.attempt();
  const absl::Cleanup forget = [&] { reported_.erase(kv::IdOf(attempt)); };
  const bool is_left = co_await IsLeftToCoordinator(attempt, voted_at);
  if (is_left) co_return;

  const std::vector<LockSite> only_primary = {{resolve.home(), "", 0}};
  const std::optional<TxnCheckResult> primary = co_await resolver_->Check(attempt, only_primary);
  if (!primary.has_value()) co_return;
  const storage::v1::TxnOutline& outline = primary->outline();
  if (primary->committed_at() != 0) {
    resolve.mutable_outcome()->set_committed_at(primary->committed_at());
  } else if (primary->has_outline()) {
    const std::optional<TxnCheckResult> all = co_await resolver_->Check(attempt, SitesOf(outline));
    if (!all.has_value()) co_return;
    if (all->votes().verdict() == storage::v1::TxnVotes::VERDICT_YES)
      *resolve.mutable_outcome() = kv::OutcomeOfVotes(outline, all->votes());
  } else {
    co_await UndoReported(attempt);
    co_return;
  }

  Resolver::Ruling ruling =
      co_await resolver_->ResolvePrimary(std::move(resolve), SitesOf(outline));
  if (!ruling.stands.unknown()) {
    TransactionCounters& counted = counters_->transactions;
    ++(ruling.stands.committed_at() != 0 ? counted.finished_committed : counted.finished_aborted);
  }
  co_await resolver_->ResolveOthers(std::move(ruling));
}

Task<bool> LockResolver::IsLeftToCoordinator(TxnAttempt attempt, uint64_t voted_at) {
  const Duration patience = options_->transactions.lock_resolver_patience;
  const auto patience_ms = static_cast<uint64_t>(patience / std::chrono::milliseconds(1));
  if (store_->ClockVersion(now()) >= kv::VersionAfter(voted_at, patience_ms)) co_return false;
  RangeCall call;
  call.kind = ForwardKind::kAttemptStatus;
  call.store = StoreId(attempt.coordinator_store());
  call.body = absl::Cord(attempt.SerializeAsString());
  call.deadline = now().boot + std::min(options_->attempt_wait, patience);
  const RangeAnswer status = co_await dispatcher_->Send(std::move(call));
  co_return status.ok() && !status.response.body.empty();
}

Task<> LockResolver::UndoReported(TxnAttempt attempt) {
  std::vector<LockSite> sites;
  for (const auto& [range, site] : reported_.at(kv::IdOf(attempt))) sites.push_back(site);
  const bool undone = co_await resolver_->Undo(attempt, std::move(sites));
  if (undone) ++counters_->transactions.finished_aborted;
}

}  // namespace rasputin::server
