// Holds what a port trusts at present: its credentials, and the keys that the cluster refuses.
//
// Both have a number that changes with them, so a connection notices a change without a lock. The
// class is thread-safe.

#ifndef RASPUTIN_SERVER_NET_TLS_TRUST_H_
#define RASPUTIN_SERVER_NET_TLS_TRUST_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "server/net/tls/credentials.h"

namespace rasputin::server {

class Trust {
 public:
  // Any thread calls these, but only for the certificates of nodes.
  struct RefusedKeys {
    std::function<uint64_t()> revision;  // It must not take a lock.
    std::function<bool(const std::string& key_id)> contains;
  };

  explicit Trust(RefusedKeys refused) : refused_(std::move(refused)) {}

  // Must be called before the first handshake.
  void Set(std::shared_ptr<const Credentials> credentials) {
    const std::lock_guard<std::mutex> lock(mutex_);
    credentials_.swap(credentials);
    ++generation_;
  }
  std::shared_ptr<const Credentials> credentials() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return credentials_;
  }
  // Counts the calls of Set.
  uint64_t generation() const { return generation_; }
  const RefusedKeys& refused() const { return refused_; }

 private:
  const RefusedKeys refused_;
  std::atomic<uint64_t> generation_{0};
  mutable std::mutex mutex_;
  std::shared_ptr<const Credentials> credentials_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TLS_TRUST_H_
