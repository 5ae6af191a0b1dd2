// Checks that a node speaks only for a store whose host its certificate names.
//
// It looks at the first message of a stream or call. The receivers of a stream drop messages that
// name another sender than its greeting. The class is thread-safe.

#ifndef RASPUTIN_SERVER_NET_PEER_STORE_HOSTS_H_
#define RASPUTIN_SERVER_NET_PEER_STORE_HOSTS_H_

#include <atomic>
#include <map>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "api/identity/identity.h"
#include "consensus/core/types.h"

namespace rasputin::server {

class StoreHosts {
 public:
  // Notes where this node reaches a store. It must come before the store's streams are let in.
  void Set(consensus::StoreId store, const std::string& address);
  void Remove(consensus::StoreId store);

  // Returns PERMISSION_DENIED if `node` may not send `message` to the method at `path`.
  absl::Status Check(const api::Identity& node, const std::string& path, const absl::Cord& message);

 private:
  absl::Status CheckGreeting(const api::Identity& node, consensus::StoreId store,
                             const std::string& announced);
  // `claim` says what the address is.
  absl::Status CheckAddress(const api::Identity& node, const std::string& address,
                            const std::string& claim);

  std::atomic<consensus::Instant> logs_at_{consensus::Instant::min()};
  std::mutex mutex_;  // Guards the addresses.
  std::map<consensus::StoreId, std::string> addresses_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_PEER_STORE_HOSTS_H_
