// See finisher.h.

#include "server/front/transactions/finisher.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "kv/format/key.h"
#include "kv/locks/lock_rows.h"
#include "kv/txn/answer.h"

namespace rasputin::server {
namespace {

using storage::v1::TxnCheckResult;
using storage::v1::TxnOutline;

// Returns the full key that a lock row belongs to.
std::string LockedKey(absl::string_view row_key) {
  absl::string_view escaped = row_key.substr(9);
  std::string user_key;
  kv::ConsumeEscaped(&escaped, &user_key);
  return kv::FullKey(kv::ReadFixed64(row_key.substr(1)), user_key);
}

}  // namespace

bool Finisher::Run(const ClockReading& now) {
  if (store_->StaleLocksDue() > now.boot) return false;
  const std::vector<range::StaleLock> reported = store_->TakeStaleLocks(now);
  for (const range::StaleLock& stale : reported) TakeUp(now, stale);
  return !reported.empty();
}

void Finisher::TakeUp(const ClockReading& now, const range::StaleLock& stale) {
  storage::v1::TxnLock lock;
  if (tasks_.size() >= options_->transactions.transactions_max ||
      !kv::DecodeLock(stale.row, &lock).ok())
    return;
  const auto [it, is_new] = tasks_.try_emplace(kv::IdOf(lock.attempt()));
  Task* task = &it->second;
  task->found[stale.range].key = LockedKey(stale.row_key);
  if (!is_new) return;
  *task->resolve.mutable_attempt() = lock.attempt();
  task->resolve.set_home(lock.home());
  task->resolve.set_by_finisher(true);
  const auto patience_ms = static_cast<uint64_t>(options_->transactions.finisher_patience /
                                                 std::chrono::milliseconds(1));
  if (store_->ClockVersion(now) >= kv::VersionAfter(lock.vote().version(), patience_ms))
    return CheckHome(now, task);
  AskCoordinator(now, task);
}

void Finisher::AskCoordinator(const ClockReading& now, Task* task) {
  RangeCall call;
  call.kind = ForwardKind::kAttemptStatus;
  call.store = StoreId(task->resolve.attempt().coordinator_store());
  call.body = absl::Cord(task->resolve.attempt().SerializeAsString());
  call.deadline =
      now.boot + std::min(options_->attempt_wait, options_->transactions.finisher_patience);
  dispatcher_->Send(now, std::move(call),
                    [this, task](const ClockReading& when, const RangeAnswer& answer) {
                      const range::Response& status = answer.response;
                      if (status.outcome == range::Outcome::kOk && !status.body.empty())
                        return Drop(task);
                      CheckHome(when, task);
                    });
}

void Finisher::CheckHome(const ClockReading& now, Task* task) {
  const auto on_home = [this, task](const ClockReading& when,
                                    const std::optional<TxnCheckResult>& home) {
    if (!home.has_value()) return Drop(task);
    if (home->committed_at() != 0) {
      task->resolve.mutable_outcome()->set_committed_at(home->committed_at());
      return Resolve(when, task, home->outline());
    }
    if (home->has_outline()) return CheckAll(when, task, home->outline());
    std::vector<LockSite> sites;
    for (const auto& [range, site] : task->found) sites.push_back(site);
    resolver_->Undo(when, task->resolve.attempt(), std::move(sites),
                    [this, task](const ClockReading&, bool ok) {
                      if (ok) ++counters_->finished_aborted;
                      Drop(task);
                    });
  };
  resolver_->Check(now, task->resolve.attempt(), {{task->resolve.home(), "", 0}}, on_home);
}

void Finisher::CheckAll(const ClockReading& now, Task* task, const TxnOutline& outline) {
  CHECK_EQ(task->resolve.outcome().committed_at(), 0u) << "[T-13] the home is undecided";
  auto on_all = [this, task, outline](const ClockReading& when,
                                      const std::optional<TxnCheckResult>& all) {
    if (!all.has_value()) return Drop(task);
    const bool all_yes = all->votes().verdict() == storage::v1::TxnVotes::VERDICT_YES;
    if (const uint64_t version = all_yes ? kv::CommitVersionOf(all->votes()) : 0; version != 0) {
      task->resolve.mutable_outcome()->set_committed_at(version);
      task->resolve.mutable_outcome()->set_answer(
          kv::EncodeRememberedAnswer(outline, all->votes(), version));
    }
    Resolve(when, task, outline);
  };
  resolver_->Check(now, task->resolve.attempt(), SitesOf(outline), std::move(on_all));
}

void Finisher::Resolve(const ClockReading& now, Task* task, const TxnOutline& outline) {
  resolver_->Resolve(
      now, task->resolve, SitesOf(outline),
      [this](const ClockReading&, const storage::v1::TxnOutcome& stands) {
        if (stands.unknown()) return;
        ++(stands.committed_at() != 0 ? counters_->finished_committed
                                      : counters_->finished_aborted);
      },
      [this, task](const ClockReading&, bool) { Drop(task); });
}

void Finisher::Drop(Task* task) {
  CHECK_EQ(tasks_.erase(kv::IdOf(task->resolve.attempt())), 1u) << "[T-13] one task for an attempt";
}

}  // namespace rasputin::server
