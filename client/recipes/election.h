// Elects one leader among processes, and tells everybody who it is.
//
// The leader is the holder of a lock, so the advice of lock.h applies: a deposed leader may not
// know it yet, and must guard his writes. Thread-safe.

#ifndef RASPUTIN_CLIENT_RECIPES_ELECTION_H_
#define RASPUTIN_CLIENT_RECIPES_ELECTION_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cancellation.h"
#include "client/client.h"
#include "client/reader.h"
#include "client/recipes/lock.h"

namespace rasputin::client {

class Election {
 public:
  struct Leader {
    std::string name;   // This is the `holder` of his options, such as his address.
    uint64_t term = 0;  // This is his fencing token.
  };

  // `options.holder` names this candidate. The client must outlive the election and its locks.
  Election(Client* client, LockOptions options) : client_(client), options_(std::move(options)) {}

  // Waits until this candidate leads. It leads until the lock is lost or released.
  absl::StatusOr<std::unique_ptr<Lock>> Campaign(const WaitOptions& wait = {}) const;
  // Returns the present leader, if there is one.
  absl::StatusOr<std::optional<Leader>> Current() const;
  // Calls `take` now and after changes of leader, until it returns false. It may skip a short term.
  // It ends like FollowKey.
  absl::Status Observe(const std::function<bool(const std::optional<Leader>&)>& take,
                       const WaitOptions& wait = {}) const;
  // Gives the same leaders, but fails in an outage that lasts longer than the client's deadline.
  std::unique_ptr<Reader<std::optional<Leader>>> OpenLeaders() const;

 private:
  Client* const client_;
  const LockOptions options_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_RECIPES_ELECTION_H_
