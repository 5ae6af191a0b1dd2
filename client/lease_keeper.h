// Keeps a client lease alive, and tells its owner before the cluster can end it [T-25].
//
// It renews after a third of the time to live. It gives the lease up for good when nine tenths have
// passed since it sent the last renewal that was answered. It owns two threads: one renews, and the
// other watches the time, so that no call can delay the warning. Thread-safe.

#ifndef RASPUTIN_CLIENT_LEASE_KEEPER_H_
#define RASPUTIN_CLIENT_LEASE_KEEPER_H_

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <thread>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/call_options.h"
#include "client/cancellation.h"
#include "client/client.h"

namespace rasputin::client {

class LeaseKeeper {
 public:
  // Grants a lease and keeps it. The client must outlive the keeper. Below about 6 s, a lease may
  // be given up while the cluster replaces a dead leader. `call` applies only to the grant. The
  // client's own cancellation gives the lease up.
  static absl::StatusOr<std::unique_ptr<LeaseKeeper>> Grant(Client* client,
                                                            std::chrono::milliseconds ttl,
                                                            const CallOptions& call = {});
  // Keeps a lease that exists. NOT_FOUND means that it has ended.
  static absl::StatusOr<std::unique_ptr<LeaseKeeper>> Keep(Client* client, uint64_t lease_id,
                                                           const CallOptions& call = {});
  // Stops renewing. Without Revoke, the lease and its keys last for the rest of their time.
  ~LeaseKeeper();
  LeaseKeeper(const LeaseKeeper&) = delete;
  LeaseKeeper& operator=(const LeaseKeeper&) = delete;

  uint64_t id() const { return id_; }
  // Returns OK, or why the lease may be lost. It reads the clock, so it is right at once after a
  // pause of the process or the machine. A revocation by others shows at the next renewal.
  absl::Status status() const;
  // It is cancelled when the lease may be lost. Await it, hook it, or pass it to calls that wait.
  const Cancellation& lost() const { return lost_; }
  // Stops renewing and reports the lease as lost. `reason` must be an error.
  void GiveUp(const absl::Status& reason);
  // Gives the lease up, ends it, and waits until its keys are deleted.
  absl::Status Revoke(const CallOptions& call = {});

 private:
  // It counts from the start of the machine, and includes the time of a suspension.
  using Uptime = std::chrono::nanoseconds;

  LeaseKeeper(Client* client, uint64_t id, std::chrono::milliseconds ttl, Uptime sent);
  // Returns the time that is left, which is 0 once the lease is given up.
  std::chrono::nanoseconds TimeLeft() const;
  std::chrono::nanoseconds TimeLeftLocked() const;
  void Renew();
  void WatchTime();

  Client* const client_;
  const uint64_t id_;
  const std::chrono::nanoseconds ttl_;
  Cancellation lost_;
  mutable std::mutex mutex_;
  Uptime renewed_;           // The last answered renewal was sent then.
  absl::Status last_error_;  // It is that of the last renewal.
  absl::Status given_up_;
  const Cancellation::Hook client_cancelled_;
  std::thread renewer_;
  std::thread alarm_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_LEASE_KEEPER_H_
