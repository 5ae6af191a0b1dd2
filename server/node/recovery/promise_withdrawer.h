// Makes every reachable store withdraw its lease promises to a store that an operator has proved
// dead [S-9]. Each store records the withdrawal in its audit file, which this class also lists.
//
// The methods block, so they belong on background threads. The class reaches sockets and leases
// only through its ports, and is thread-safe if they are.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_PROMISE_WITHDRAWER_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_PROMISE_WITHDRAWER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "range/store.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/net/peer/peer_caller.h"
#include "server/node/recovery/audit_file.h"

namespace rasputin::server {

class PromiseWithdrawer {
 public:
  struct Ports {
    PeerServiceCaller call_peer;
    // Returns the peer addresses of the other stores, by store id.
    std::function<std::map<uint64_t, std::string>()> other_stores;
    // Calls range::Store::LeaseWithdraw on the local store. Returns nullopt if that is not open.
    std::function<std::optional<range::Store::LeaseWithdrawal>(uint64_t dead_store)> withdraw;
    // Returns the manifest of the local store, or nullopt if the node is in no cluster.
    std::function<std::optional<storage::v1::StoreManifest>()> manifest;
    // Returns the microseconds since the Unix epoch.
    std::function<int64_t()> wall_us;
    // Waits a little for the disk.
    std::function<void()> pause;
    // This many pauses last half a lease. The dead store must have been silent for that long.
    int pauses_of_half_lease = 0;
  };

  PromiseWithdrawer(const std::string& storage_dir, Ports ports);

  // Carries out ClusterService.WithdrawPromises, which asks every store.
  absl::StatusOr<admin::v1::WithdrawPromisesResponse> Withdraw(
      const admin::v1::WithdrawPromisesRequest& request) const;
  // Carries out PeerService.WithdrawPromises, which concerns the local store only.
  absl::StatusOr<peer::v1::WithdrawPromisesResponse> WithdrawHere(
      const peer::v1::WithdrawPromisesRequest& request) const;
  // These return the newest audit lines of all stores and of the local store.
  admin::v1::ListAuditResponse ListAudit() const;
  peer::v1::ListAuditResponse ListAuditHere() const;

 private:
  // Returns FAILED_PRECONDITION if the store answers at its address.
  absl::Status CheckIsSilent(uint64_t store, const std::string& address,
                             const storage::v1::StoreManifest& self) const;

  const AuditFile audit_;
  const Ports ports_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_PROMISE_WITHDRAWER_H_
