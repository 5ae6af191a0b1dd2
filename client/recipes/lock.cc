// See lock.h.

#include "client/recipes/lock.h"

#include <pthread.h>

#include <utility>

#include "client/recipes/follow_key.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {
namespace {

// Tries to get one lock. Its lease serves nothing else, so a key with that lease is its own.
class Contender {
 public:
  Contender(Client* client, const LockOptions& options) : client_(client), options_(options) {}
  // The end of the lease also undoes a claim whose outcome is unknown.
  ~Contender() { DropLease(); }

  // Returns the token, or 0 if another holds the lock.
  absl::StatusOr<uint64_t> Try(const kv::v1::GetResponse& key) {
    absl::StatusOr<uint64_t> token = key.found() ? TokenIn(key) : Claim();
    // The lease may have run out while the contender waited, or while the answer was on its way.
    if (!absl::IsNotFound(token.status()) && (lease_ == nullptr || lease_->status().ok())) {
      return token;
    }
    DropLease();
    return absl::UnavailableError("the lease ended before the lock was held; choose a longer ttl");
  }

  std::unique_ptr<LeaseKeeper> TakeLease() { return std::move(lease_); }

 private:
  uint64_t TokenIn(const kv::v1::GetResponse& key) const {
    return lease_ != nullptr && key.lease_id() == lease_->id() ? key.version() : 0;
  }

  absl::StatusOr<uint64_t> Claim() {
    if (lease_ == nullptr) {
      auto granted = LeaseKeeper::Grant(client_, options_.ttl);
      if (!granted.ok()) return granted.status();
      lease_ = *std::move(granted);
    }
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
    if (!response.ok()) return response.status();
    return response->success() ? response->version() : 0;
  }

  void DropLease() {
    if (lease_ != nullptr) TakeLease()->Revoke().IgnoreError();
  }

  Client* const client_;
  const LockOptions& options_;
  std::unique_ptr<LeaseKeeper> lease_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Lock>> Lock::Acquire(Client* client, const LockOptions& options,
                                                    const WaitOptions& wait) {
  Contender contender(client, options);
  absl::StatusOr<uint64_t> token;
  const auto must_wait = [&](const kv::v1::GetResponse& key) -> absl::StatusOr<bool> {
    token = contender.Try(key);
    if (!token.ok()) return token.status();
    return *token == 0;
  };
  const absl::Status status = FollowKey(client, options.collection, options.key, must_wait, wait);
  if (absl::IsDeadlineExceeded(status) && token.ok()) {
    return absl::DeadlineExceededError("another holds the lock; its key says who");
  }
  if (!status.ok()) return status;
  return std::unique_ptr<Lock>(new Lock(client, options, contender.TakeLease(), *token));
}

Lock::Lock(Client* client, const LockOptions& options, std::unique_ptr<LeaseKeeper> lease,
           uint64_t token)
    : lease_(std::move(lease)) {
  guard_.set_collection(options.collection);
  guard_.set_key(options.key);
  guard_.set_version(token);
  watcher_ = std::thread([this, client] { WatchKey(client); });
  pthread_setname_np(watcher_.native_handle(), "lock-watcher");
}

Lock::~Lock() {
  if (!released_) Release().IgnoreError();
  watcher_.join();
}

absl::Status Lock::Release() {
  released_ = true;
  return lease_->Revoke();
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
