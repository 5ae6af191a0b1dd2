// Defines Lock, which is a fair lock between processes, and Election, whose leader holds one.
//
// Protect each write of a holder with the lock's guard or token. Both classes are thread-safe.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_LOCKS_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_LOCKS_HPP_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "locks.h"
#include "transactions.hpp"

namespace rasputin {

// The options of a lock. See rasputin_lock_options.
struct LockOptions {
  CallOptions call{};
  std::string collection{};
  std::string holder{};
  Duration ttl{};
};

// A lock that is held. Destroying it releases it.
class Lock {
 public:
  Lock(Lock&&) = default;
  Lock& operator=(Lock&&) = default;

  // Returns the fencing token, which is higher for each later holder.
  std::uint64_t token() const { return rasputin_lock_token(handle_.get()); }
  // Returns a comparison that holds exactly as long as the lock does.
  Comparison guard() const {
    const rasputin_comparison plain = rasputin_lock_guard(handle_.get());
    return {detail::From(plain.key), IfVersion(token()), plain.collection ? plain.collection : ""};
  }
  // Succeeds while the lock is held, and otherwise says why it counts as lost for good.
  Status Check() const { return WaitForLoss({}); }
  // Does the same after waiting for the loss for at most `wait`.
  Status WaitForLoss(Duration wait = kForever) const {
    return detail::Check(rasputin_lock_wait_for_loss(handle_.get(), wait.ms()));
  }
  // Frees the lock for others. After an error it is free within its time to live.
  Status Release(const CallOptions& call = {}) {
    const rasputin_call_options plain = detail::ToC(call);
    return detail::Check(rasputin_lock_release(handle_.get(), &plain));
  }

 private:
  friend class Client;
  friend class Election;
  explicit Lock(std::shared_ptr<rasputin_lock> handle) : handle_(std::move(handle)) {}

  static Result<std::optional<Lock>> Acquire(const detail::ClientHandle& client,
                                             std::string_view key, Duration wait,
                                             const LockOptions& options) {
    const rasputin_lock_options plain = {detail::ToC(options.call),
                                         detail::Text(options.collection),
                                         detail::Bytes(options.holder),
                                         options.ttl.ms(),
                                         {}};
    rasputin_lock* lock = nullptr;
    const Status status = detail::Check(
        rasputin_lock_acquire(client.get(), detail::Bytes(key), wait.ms(), &plain, &lock));
    if (!status) return status.error();
    if (lock == nullptr) return std::optional<Lock>();
    return std::optional(Lock(detail::Share(client, lock, rasputin_lock_free)));
  }

  // A wait without an end gives a lock or an error.
  static Result<Lock> Certain(Result<std::optional<Lock>> acquired) {
    if (!acquired) return acquired.error();
    return std::move(**acquired);
  }

  std::shared_ptr<rasputin_lock> handle_;
};

// The leader of an election. His term is the token of his lock.
struct Leader {
  std::string name{};
  std::uint64_t term = 0;
};

// The options of a campaign. See rasputin_lock_options.
struct CampaignOptions {
  CallOptions call{};
  Duration ttl{};
};

namespace detail {

inline std::optional<Leader> From(const rasputin_leader& in) {
  if (in.term == 0) return std::nullopt;
  return Leader{From(in.name), in.term};
}

}  // namespace detail

// Elects one leader among processes. Client::election makes it.
class Election {
 public:
  // Waits until the candidate `name` leads. It leads until the lock is lost or released.
  Result<Lock> Campaign(std::string_view name, const CampaignOptions& options = {}) const {
    return Lock::Certain(TryCampaign(name, kForever, options));
  }
  // Does the same, but returns nothing if another still leads after `wait`.
  Result<std::optional<Lock>> TryCampaign(std::string_view name, Duration wait = {},
                                          const CampaignOptions& options = {}) const {
    return Lock::Acquire(client_, key_, wait,
                         {options.call, collection_, std::string(name), options.ttl});
  }

  // Returns the present leader, if there is one.
  Result<std::optional<Leader>> CurrentLeader(const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_leader* out = nullptr;
    return detail::Take<std::optional<Leader>>(
        rasputin_election_leader(client_.get(), detail::Text(collection_), detail::Bytes(key_),
                                 &plain, &out),
        &out, rasputin_leader_free, detail::From);
  }

  // Delivers the present leader, and then each later one that it finds.
  Range<std::optional<Leader>> Observe(const CallOptions& call = {}) const {
    const rasputin_call_options plain = detail::ToC(call);
    rasputin_observer* observer = nullptr;
    rasputin_error* const error = rasputin_observer_open(client_.get(), detail::Text(collection_),
                                                         detail::Bytes(key_), &plain, &observer);
    return detail::RangeOf<std::optional<Leader>>(
        error, detail::Share(client_, observer, rasputin_observer_free), rasputin_observer_next,
        detail::From);
  }

 private:
  friend class Client;
  Election(detail::ClientHandle client, std::string_view key, std::string_view collection)
      : client_(std::move(client)), key_(key), collection_(collection) {}

  detail::ClientHandle client_;
  std::string key_;
  std::string collection_;
};

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_LOCKS_HPP_
