// A lock between processes: one key, which lives on a client lease of its holder.
//
// No lock can stop a holder who pauses, loses it, and then goes on. So protect each write: put
// `guard()` into transactions, and give `token()` to other systems. Waiters get the lock in the
// order in which they asked, but see `must_be_fair`. It is not reentrant. Thread-safe.

#ifndef RASPUTIN_CLIENT_RECIPES_LOCK_H_
#define RASPUTIN_CLIENT_RECIPES_LOCK_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/call_options.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "client/lease_keeper.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::client {

class ThreadGuard;

struct LockOptions {
  std::string key;
  // The key holds this, so that others can see who has the lock.
  std::string holder{};
  // The lock of a dead holder is free after this time. LeaseKeeper::Grant advises on it.
  std::chrono::milliseconds ttl = std::chrono::seconds(10);
  std::string collection{};
  // If the user's permissions cover `key` but not the keys that begin so, waiters cannot be kept in
  // order. With this option, Acquire then fails with PERMISSION_DENIED.
  bool must_be_fair = false;
};

class Lock {
 public:
  // Waits for the lock, also through an outage of the cluster. It tries at least once, and returns
  // DEADLINE_EXCEEDED if another still holds the lock at `wait.until`, or UNAVAILABLE if no node
  // answers then. A call that is under way may delay that by the client's deadline. A waiter whose
  // lease is lost goes to the end of the queue. The client must outlive the lock.
  static absl::StatusOr<std::unique_ptr<Lock>> Acquire(Client* client, const LockOptions& options,
                                                       const WaitOptions& wait = {});
  // Releases the lock.
  ~Lock();
  Lock(const Lock&) = delete;
  Lock& operator=(const Lock&) = delete;

  // The fencing token is higher for each later holder. A system that the lock protects must refuse
  // a token below the highest that it has seen.
  uint64_t token() const { return guard_.version(); }
  // This comparison holds exactly as long as the lock does.
  const txn::v1::Comparison& guard() const { return guard_; }
  // Returns OK, or why the lock may be lost.
  absl::Status status() const { return lease_->status(); }
  // It is cancelled before the lease can run out, and soon after anybody changes the key.
  const Cancellation& lost() const { return lease_->lost(); }
  // Frees the lock, but never that of a later holder. After an error it is free within `ttl`.
  absl::Status Release(const CallOptions& call = {});

 private:
  Lock(Client* client, const LockOptions& options, std::unique_ptr<LeaseKeeper> lease,
       uint64_t token);
  void WatchKey(Client* client);

  const std::unique_ptr<const ThreadGuard> thread_guard_;
  const std::unique_ptr<LeaseKeeper> lease_;
  txn::v1::Comparison guard_;
  std::atomic<bool> released_{false};
  std::thread watcher_;
};

// Returns whether Lock::Acquire has failed only because the lock was not free in time.
bool IsHeldByAnother(const absl::Status& status);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_RECIPES_LOCK_H_
