// Implements rasputin/locks.h over the Lock and the Election of the C++ client.
//
// The lock's threads renew its lease and watch its key.

#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/c/src/call.h"
#include "client/c/src/cursor.h"
#include "client/c/src/views.h"
#include "client/recipes/election.h"
#include "client/recipes/lock.h"
#include "client/status.h"

struct rasputin_lock {
  bool IsInherited() const { return !client.clients->forks.Check().ok(); }

  rasputin_client client;  // It shares what the program's client owns.
  rasputin::client::Client keys;
  std::unique_ptr<rasputin::client::Lock> held{};
};

struct rasputin_observer
    : rasputin::client::c::Cursor<std::optional<rasputin::client::Election::Leader>,
                                  rasputin_leader> {
  using Cursor::Cursor;
};

namespace rasputin::client::c {
namespace {

using AnyLeader = std::optional<Election::Leader>;
using HeldLeader = Held<rasputin_leader, AnyLeader>;

rasputin_leader LeaderOf(const AnyLeader& leader) {
  if (!leader.has_value()) return {{"", 0}, 0, {}};
  return {ViewOf(leader->name), leader->term, {}};
}

LockOptions LockAt(const char* collection, rasputin_bytes key, Arguments* arguments) {
  LockOptions place{arguments->Key(key)};
  place.collection = arguments->Collection(collection);
  return place;
}

// A campaign has a `name`.
rasputin_error* AcquireLock(rasputin_client* client, rasputin_bytes key, const rasputin_bytes* name,
                            int64_t wait_ms, const rasputin_lock_options* options,
                            rasputin_lock** lock) {
  Call call(client, options);
  call.Out(lock, "the place for the lock");
  const rasputin_lock_options& given = call.Options(options);
  LockOptions wanted = LockAt(given.collection, key, &call);
  call.Require(name == nullptr || given.holder.size == 0, "a campaign takes a name, and no holder");
  wanted.holder = call.Bytes(name == nullptr ? given.holder : *name, "the holder");
  wanted.must_be_fair = true;  // [L-14]
  if (given.ttl_ms != 0) {
    wanted.ttl = std::chrono::milliseconds(call.NotNegative(given.ttl_ms, "the time to live"));
  }
  const std::chrono::steady_clock::time_point until = call.EndOfWait(wait_ms);
  if (rasputin_error* error = call.Begin()) return error;
  std::unique_ptr<rasputin_lock> made(
      new rasputin_lock{*client, call.clients().keys.With(call.lasting_options())});
  auto held = Lock::Acquire(&made->keys, wanted, {call.options().cancellation, until});
  if (!held.ok()) return IsHeldByAnother(held.status()) ? nullptr : call.End(held.status());
  made->held = *std::move(held);
  *lock = made.release();
  return nullptr;
}

}  // namespace

extern "C" {

rasputin_error* rasputin_lock_acquire(rasputin_client* client, rasputin_bytes key, int64_t wait_ms,
                                      const rasputin_lock_options* options,
                                      rasputin_lock** lock) noexcept {
  return AcquireLock(client, key, nullptr, wait_ms, options, lock);
}

uint64_t rasputin_lock_token(const rasputin_lock* lock) noexcept {
  return lock == nullptr ? 0 : lock->held->token();
}

rasputin_comparison rasputin_lock_guard(const rasputin_lock* lock) noexcept {
  // Calls refuse the version 0, so a missing lock guards against all writes.
  if (lock == nullptr) return {nullptr, {}, rasputin_if_version(0), {}};
  const txn::v1::Comparison& guard = lock->held->guard();
  return {
      guard.collection().c_str(), ViewOf(guard.key()), rasputin_if_version(guard.version()), {}};
}

rasputin_error* rasputin_lock_wait_for_loss(const rasputin_lock* lock, int64_t wait_ms) noexcept {
  Arguments arguments;
  arguments.NotNull(lock, "the lock");
  const std::chrono::steady_clock::time_point until = arguments.EndOfWait(wait_ms);
  if (!arguments.status().ok()) return NewError(arguments.status());
  if (wait_ms > 0) lock->held->lost().Await(until);
  return NewError(lock->held->status());
}

rasputin_error* rasputin_lock_release(rasputin_lock* lock,
                                      const rasputin_call_options* options) noexcept {
  if (lock == nullptr) return NewError(InvalidRequestError("the lock must not be null"));
  Call call(&lock->client, options);
  OwnedError refusal(call.Begin());
  if (refusal != nullptr && (!call.status().ok() || call.IsInherited())) return refusal.release();
  // Even a cancelled call stops the renewals.
  const absl::Status released = lock->held->Release(call.options());
  return refusal != nullptr ? refusal.release() : call.End(released, Effect::kWrites);
}

void rasputin_lock_free(rasputin_lock* lock) noexcept {
  if (lock != nullptr && !lock->IsInherited()) delete lock;
}

rasputin_error* rasputin_election_campaign(rasputin_client* client, rasputin_bytes key,
                                           rasputin_bytes name, int64_t wait_ms,
                                           const rasputin_lock_options* options,
                                           rasputin_lock** lock) noexcept {
  return AcquireLock(client, key, &name, wait_ms, options, lock);
}

rasputin_error* rasputin_election_leader(rasputin_client* client, const char* collection,
                                         rasputin_bytes key, const rasputin_call_options* options,
                                         rasputin_leader** leader) noexcept {
  Call call(client, options);
  call.Out(leader, "the place for the leader");
  const LockOptions place = LockAt(collection, key, &call);
  if (rasputin_error* error = call.Begin()) return error;
  Client keys = call.keys();
  absl::StatusOr<AnyLeader> found = Election(&keys, place).Current();
  if (!found.ok()) return call.End(found.status());
  auto* const held = new HeldLeader(*std::move(found));
  *leader = held;
  **leader = LeaderOf(held->message);
  return nullptr;
}

void rasputin_leader_free(rasputin_leader* leader) noexcept { HeldLeader::Free(leader); }

rasputin_error* rasputin_observer_open(rasputin_client* client, const char* collection,
                                       rasputin_bytes key, const rasputin_call_options* options,
                                       rasputin_observer** observer) noexcept {
  auto cursor = std::make_unique<rasputin_observer>(client, options);
  Call& call = cursor->call;
  call.Out(observer, "the place for the observer");
  const LockOptions place = LockAt(collection, key, &call);
  if (rasputin_error* error = call.Begin()) return error;
  Client keys = call.keys();
  cursor->Start(Election(&keys, place).OpenLeaders(),
                [](const AnyLeader& leader, Lists*, std::vector<rasputin_leader>* leaders) {
                  leaders->push_back(LeaderOf(leader));
                });
  *observer = cursor.release();
  return nullptr;
}

rasputin_error* rasputin_observer_next(rasputin_observer* observer,
                                       const rasputin_leader** leader) noexcept {
  return rasputin_observer::Next(observer, leader);
}

void rasputin_observer_free(rasputin_observer* observer) noexcept { FreeHandle(observer); }

}  // extern "C"
}  // namespace rasputin::client::c
