// See lock.h.

#include "client/recipes/lock.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/either_cancellation.h"
#include "client/internal/fork_guard.h"
#include "client/internal/quiet_thread.h"
#include "client/internal/repeat_status.h"
#include "client/recipes/follow_key.h"
#include "client/status.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/lock/v1/lock.pb.h"

namespace rasputin::client {
namespace {

constexpr auto kPauseAfterFailedAcquire = std::chrono::milliseconds(200);
// With less time left, a contender does not wait at a node again.
constexpr auto kQueueTimeMin = std::chrono::milliseconds(50);
// The question that ends a wait gets this long, which is enough for a far node [L-13].
constexpr auto kLastQuestionTime = std::chrono::seconds(2);

absl::Status HeldByAnother() {
  return absl::DeadlineExceededError("another holds the lock; its key says who");
}

absl::Status LeaseEnded() {
  return absl::UnavailableError("the lease ended before the lock was held; choose a longer ttl");
}

// Tries to get one lock. Its lease serves nothing else, so a key with that lease is its own.
class Contender {
 public:
  Contender(Client* client, const LockOptions& options, const WaitOptions& wait)
      : client_(client),
        options_(options),
        stop_(client->cancellation(), wait.cancellation),
        wait_{stop_.get(), std::min(wait.until, client->options().ends_at)} {}
  // The end of the lease gives up its place, and undoes a claim whose outcome is unknown.
  ~Contender() { DropLease(); }

  // Waits in the queue of LockService, and returns the token.
  absl::StatusOr<uint64_t> Queue() {
    for (bool first = true; !wait_.IsCancelled(); first = false) {
      const bool last = wait_.until <= Clock::now() + kQueueTimeMin;
      if (last) wait_.Pause(kQueueTimeMin);
      Clock::time_point until = wait_.until;
      if (last) until = first ? Clock::time_point::max() : Clock::now() + kLastQuestionTime;
      absl::StatusOr<uint64_t> token = IfLeaseHolds(Ask(/*no_wait=*/last, until));
      if (token.value_or(0) != 0) return token;
      if (wait_.IsCancelled()) break;
      if (last) return token.ok() ? HeldByAnother() : Unanswered(token.status());
      if (token.ok()) continue;
      if (!MayPass(token.status())) return token;
      // A grant has just had the client's whole deadline, so a last question would only double
      // that.
      if (lease_ == nullptr && token.status() != LeaseEnded() && wait_.IsOver())
        return Unanswered(token.status());
      wait_.Pause(kPauseAfterFailedAcquire);
    }
    return absl::CancelledError("the caller has cancelled the wait");
  }

  // Whether Queue failed for a reason that does not hinder Race: the user may write the lock's key
  // but not the keys of waiters.
  bool QueueIsClosed(const absl::Status& status) const {
    return absl::IsPermissionDenied(status) && lease_ != nullptr;
  }

  // Does without LockService: all waiters watch the key, and the fastest takes it.
  absl::StatusOr<uint64_t> Race() {
    absl::StatusOr<uint64_t> token;
    const auto must_wait = [&](const kv::v1::GetResponse& key) -> absl::StatusOr<bool> {
      token = IfLeaseHolds(key.found() ? TokenIn(key) : Claim());
      if (!token.ok()) return token.status();
      return *token == 0;
    };
    const absl::Status status =
        FollowKey(client_, options_.collection, options_.key, must_wait, wait_);
    if (absl::IsDeadlineExceeded(status) && token.ok()) return HeldByAnother();
    if (!status.ok()) return status;
    return token;
  }

  std::unique_ptr<LeaseKeeper> TakeLease() { return std::move(lease_); }

 private:
  using Clock = std::chrono::steady_clock;

  // Programs take DEADLINE_EXCEEDED for a lock that another holds [L-14].
  absl::Status Unanswered(const absl::Status& last) const {
    const bool task_is_over = Clock::now() >= client_->options().ends_at;
    if (!absl::IsDeadlineExceeded(last) || (task_is_over && lease_ != nullptr)) return last;
    return NotReachedError(absl::StrCat(
        "no node has said whether the lock is free; check the endpoints and the cluster: ",
        last.message()));
  }

  // Ask, TokenIn and Claim return the token, or 0 if another holds the lock.
  absl::StatusOr<uint64_t> Ask(bool no_wait, Clock::time_point until) {
    if (absl::Status granted = GrantIfNone(); !granted.ok()) return granted;
    lock::v1::AcquireRequest request;
    request.set_collection(options_.collection);
    request.set_key(options_.key);
    request.set_lease_id(lease_->id());
    request.set_holder(options_.holder);
    request.set_no_wait(no_wait);
    const EitherCancellation stop(wait_.cancellation, &lease_->lost());
    const auto response = client_->AcquireLock(request, {stop.get(), until});
    if (response.ok()) return response->acquired() ? response->token() : 0;
    if (!absl::IsNotFound(response.status())) return response.status();
    return lease_->Explain(response.status(), {stop.get(), until});
  }

  uint64_t TokenIn(const kv::v1::GetResponse& key) const {
    return lease_ != nullptr && key.lease_id() == lease_->id() ? key.version() : 0;
  }

  absl::StatusOr<uint64_t> Claim() {
    if (absl::Status granted = GrantIfNone(); !granted.ok()) return granted;
    txn::v1::CommitRequest request;
    txn::v1::Comparison* is_free = request.add_comparisons();
    is_free->set_collection(options_.collection);
    is_free->set_key(options_.key);
    is_free->set_absent(true);
    txn::v1::Operation* take = request.add_operations();
    take->set_collection(options_.collection);
    take->mutable_set()->set_key(options_.key);
    take->mutable_set()->set_value(options_.holder);
    take->mutable_set()->set_lease_id(lease_->id());
    const auto response = client_->Commit(std::move(request));
    if (response.ok()) return response->success() ? response->version() : 0;
    // The get has just found the collection.
    if (absl::IsNotFound(response.status())) lease_->GiveUp(response.status());
    return response.status();
  }

  // The lease may have run out while the contender waited, or while the answer was on its way.
  absl::StatusOr<uint64_t> IfLeaseHolds(absl::StatusOr<uint64_t> token) {
    if (lease_ == nullptr || lease_->status().ok()) return token;
    DropLease();
    return LeaseEnded();
  }

  absl::Status GrantIfNone() {
    if (lease_ != nullptr) return absl::OkStatus();
    auto granted = LeaseKeeper::Grant(client_, options_.ttl, {std::nullopt, wait_.cancellation});
    if (!granted.ok()) return absl::IsNotFound(granted.status()) ? LeaseEnded() : granted.status();
    lease_ = *std::move(granted);
    return absl::OkStatus();
  }

  void DropLease() {
    if (lease_ != nullptr) TakeLease()->Discard();
  }

  Client* const client_;
  const LockOptions& options_;
  const EitherCancellation stop_;
  const WaitOptions wait_;
  std::unique_ptr<LeaseKeeper> lease_;
};

}  // namespace

bool IsHeldByAnother(const absl::Status& status) { return status == HeldByAnother(); }

absl::StatusOr<std::unique_ptr<Lock>> Lock::Acquire(Client* client, const LockOptions& options,
                                                    const WaitOptions& wait) {
  Contender contender(client, options, wait);
  absl::StatusOr<uint64_t> token = contender.Queue();
  if (contender.QueueIsClosed(token.status()) && !options.must_be_fair) token = contender.Race();
  if (!token.ok()) return token.status();
  return std::unique_ptr<Lock>(new Lock(client, options, contender.TakeLease(), *token));
}

Lock::Lock(Client* client, const LockOptions& options, std::unique_ptr<LeaseKeeper> lease,
           uint64_t token)
    : thread_guard_(std::make_unique<ThreadGuard>()), lease_(std::move(lease)) {
  guard_.set_collection(options.collection);
  guard_.set_key(options.key);
  guard_.set_version(token);
  watcher_ = StartQuietThread("lock-watcher", [this, client] { WatchKey(client); });
}

Lock::~Lock() {
  if (thread_guard_->IsInherited()) {
    Abandon(&watcher_);
    return;
  }
  if (!released_) Release().IgnoreError();
  watcher_.join();
}

absl::Status Lock::Release(const CallOptions& call) {
  released_ = true;
  return lease_->Revoke(call);
}

void Lock::WatchKey(Client* client) {
  const auto is_mine = [this](const kv::v1::GetResponse& key) {
    return key.found() && key.version() == token();
  };
  absl::Status reason = FollowKey(client, guard_.collection(), guard_.key(), is_mine, {&lost()});
  reason.Update(absl::AbortedError("the lock's key was deleted or replaced; acquire it again"));
  lease_->GiveUp(reason);
}

}  // namespace rasputin::client
